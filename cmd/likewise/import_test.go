package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"

	"likewise/cmd/likewise/internal/cli"
	"likewise/storage/storagetest"
)

func importFile(t *testing.T, url, content, flags string) (status int, stdout, stderr string) {
	t.Helper()
	name := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(name, []byte(content), 0o600))
	return invoke(t, append([]string{"import", name, "--database-url", url}, strings.Fields(flags)...)...)
}

// R58: the test replaces each @ in a file by a video id of that file alone. The wanted counts were summed by hand.
func TestImportReadsRealExportsWithFlagsAlone(t *testing.T) {
	t.Parallel()
	url := storagetest.URL(t)
	conn := storagetest.Conn(t, url)
	for i, c := range []struct {
		name, flags, file string
		likes, dislikes   int64
	}{
		{"psql --csv", "", "user_id,item_id,value,created_at\n1,@,1,2024-05-01 12:00:00.123456+02\n2,@,-1,2024-05-01 12:00:00+05:30\n3,@,1,\n", 2, 1},
		{"psql booleans", "--columns video_id=post_id,reaction=liked", "user_id,post_id,liked\n1,@,t\n2,@,f\n3,@,t\n", 2, 1},
		{"psql soft deletes", "--columns reaction=active --none f", "user_id,video_id,active\n1,@,t\n2,@,f\n", 1, 0},
		{"psql -A", "", "user_id|video_id|value\n1|@|1\n2|@|-1\n(2 rows)\n", 1, 1},
		{"psql COPY", "--quoting backslash --columns user_id=1,video_id=2,reaction=3,created_at=5", "1\t@\tt\t5\" disk\\n\t\\N\n2\t@\tf\t\\N\t2024-05-01\n", 1, 1},
		{"psql row_to_json", "--columns reaction=up", `{"user_id":1,"video_id":"@","up":true,"created_at":null}` + "\n" + `{"user_id":2,"video_id":"@","up":false}`, 1, 1},
		{"mysql --batch", "--columns reaction=is_like --dislike 0", "id\tuser_id\tvideo_id\tis_like\tcreated_at\n1\t1\t@\t1\tNULL\n2\t2\t@\t0\t0000-00-00 00:00:00\n", 1, 1},
		{"MySQL OUTFILE", "--quoting backslash --columns user_id=1,video_id=2,reaction=", "1\t@\ttwo\\\nlines\n2\t@\t\\N\n", 2, 0},
		{"MySQL OUTFILE with quotes", "--columns user_id=2,video_id=3,reaction=4,created_at=5 --none 0", "1,\"ann\",\"@\",1,\\N\n2,\"bob\",\"@\",0,\"2024-05-01 12:00:00\"\n", 1, 0},
		{"phpMyAdmin", "--columns video_id=post_id,reaction=status --like like --dislike dislike", "\"user_id\";\"post_id\";\"status\"\n\"1\";\"@\";\"like\"\n\"2\";\"@\";\"unlike\"\n\"3\";\"@\";\"dislike\"\n", 1, 1},
		{"spaces after commas", "", "user_id, video_id\n1, @\n", 1, 0},
		{"two joined files", "", "user_id,video_id,value\n1,@,1\nuser_id,video_id,value\n2,@,-1\n", 1, 1},
		{"sqlite3", "--columns user_id=1,video_id=2,created_at=3", "1|@|1714564800\n2|@|1714564801\n", 2, 0},
		{"sqlite3 -csv -header", "", "user_id,video_id,vote,timestamp\r\n1,@,1,1714564800000\r\n1,@,-1,1714564800001\r\n", 0, 1},
		{"Rails", "--columns video_id=post_id", "id,user_id,post_id,created_at,updated_at\n1,1,@,2024-05-01 12:00:00 UTC,2024-05-01 12:00:00 UTC\n", 1, 0},
		{"Rails acts_as_votable", "--columns user_id=voter_id,video_id=votable_id,reaction=vote_flag", "votable_type,votable_id,voter_id,vote_flag,created_at\nPost,@,1,true,2024-05-01 05:00:00 -0700\nPost,@,2,false,2024-05-01 05:00:00 -0700\n", 1, 1},
		{"Excel", "--date-order mdy", "\uFEFFUser ID,Video ID,Reaction,Created At\r\n1,@,TRUE,5/13/2024 9:05\r\n1,@,FALSE,5/13/24 1:05 PM\r\n,,,\r\n", 0, 1},
		{"Excel in German", "--columns user_id=Nutzer,video_id=Film,reaction=Note,created_at=Datum --like 4.5,5", "Nutzer;Film;Note;Datum\r\n1;@;4,5;13.05.2024 09:05\r\n2;@;3,5;13.05.2024\r\n", 1, 0},
		{"Excel for Mac", "", "user_id,video_id\r1,@\r2,@\r3,@", 3, 0},
		{"Excel UTF-16", "", "user_id\tvideo_id\treaction\r\nZoë\t@\tLike\r\nZoe\t@\tDislike\r\n", 1, 1},
		{"MovieLens", "--columns video_id=movieId --like 4,4.5,5 --dislike 0.5,1", "userId,movieId,rating,timestamp\n7,@,4.5,1260759144\n8,@,4.0,1260759144\n9,@,3.0,1260759144\n10,@,1.0,1260759144\n", 2, 1},
		{"MovieLens 1M", "--columns user_id=1,video_id=2,reaction=3,created_at=4 --like 4,5", "1::@::5::978300760\n2::@::1::978302109\n", 1, 0},
		{"pandas", "--like 1 --dislike -1 --none 0,-2", ",user_id,item_id,rating,timestamp\n0,1,@,1.0,1714564800.5\n1,2,@,-1.0,\n", 1, 1},
		{"edge list", "--columns user_id=1,video_id=2 --delimiter > --first-line header", "from>to\nann>@\nbob>@\n", 2, 0},
		{"mongoexport", "", `{"_id":{"$oid":"66"},"userId":"ann","videoId":"@","createdAt":"2024-05-01T12:00:00.000Z"}`, 1, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			video := fmt.Sprint(100 + i)
			file := strings.ReplaceAll(c.file, "@", video)
			if strings.HasSuffix(c.name, "UTF-16") {
				file, _ = unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(file)
			}
			status, _, stderr := importFile(t, url, file, c.flags)
			require.Equal(t, cli.StatusOK, status, stderr)
			for column, want := range map[string]int64{"likes": c.likes, "dislikes": c.dislikes} {
				require.Equal(t, want, storagetest.Number(t, conn, "SELECT sum("+column+")::INT8 FROM counter_shards WHERE video_id = '"+video+"'"), column)
			}
		})
	}
}

// R58
func TestImportSumsEqualErrorsAndRefusesUnreadableFiles(t *testing.T) {
	t.Parallel()
	url, bad := storagetest.URL(t), "user_id,video_id,value\n"
	for i := range 1000 {
		bad += fmt.Sprintf("%d,cat,x%[1]d\n", i)
	}
	status, stdout, stderr := importFile(t, url, bad+"\\N,cat,1\nann,cat,1\n", "")
	require.Equal(t, cli.StatusRefused, status)
	require.Regexp(t, `^1 changed, .* 1001 rejected`, stdout)
	require.Regexp(t, `^(line [2-6]: reaction: .*\n){5}line 1002: user_id: is empty or NULL\n995 more lines: reaction: .*\nlikewise: .*\n$`, stderr)

	for flags, cause := range map[string]string{"": "no line is valid", "--like 1 --none 1.0": "more than one", `--delimiter "`: "without quotes"} {
		status, _, stderr = importFile(t, url, bad, flags)
		require.Equal(t, cli.StatusUsage, status)
		requireOneLine(t, stderr)
		require.Contains(t, stderr, cause)
	}
}
