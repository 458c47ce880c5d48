package transfer

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"
)

func TestParseTimeReadsDatabasesAndSpreadsheets(t *testing.T) {
	t.Parallel()
	format, noon := Format{DateOrder: "dmy"}, time.Date(2024, 5, 1, 12, 0, 0, 0, time.UTC)
	for _, text := range []string{
		"2024-05-01T12:00:00Z", "2024-05-01 14:00:00+02", "2024-05-01 17:30:00.000+05:30", "2024-05-01 05:00:00 -0700",
		"2024-05-01 12:00:00 UTC", "2024-05-01 12:00:00 +0000 UTC", "2024-05-01 12:00", "2024/05/01 12:00:00.0000001",
		"01.05.2024 12:00", "1/5/24 12:00", "1/5/2024 12:00:00 PM",
		"1714564800", "1714564800.0", "1714564800000", "1714564800000000", "1714564800000000000",
	} {
		have, err := format.parseTime(text, noon.Add(time.Second))
		require.NoError(t, err)
		require.Equal(t, noon, have.UTC(), text)
	}
	for _, text := range []string{"20240501", "20240501120000", "45413.5", "-1714564800", "2024-05-01 12:00 CET", "5/13/2024", "1969-12-31", "2024-05-02", "."} {
		_, err := format.parseTime(text, noon)
		require.Error(t, err, text)
	}
}

func TestReaderKeepsIDsExact(t *testing.T) {
	t.Parallel()
	utf16, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String("user_id\tvideo_id\r\n\"Zoë \"\"Z\"\"\"\tv\r\n")
	require.NoError(t, err)
	for _, c := range []struct{ quoting, file, user string }{
		{"", utf16, `Zoë "Z"`},
		{"", "user_id,video_id\n\\N,v", ""},
		{"", "user_id,video_id\nNULL,v", ""},
		{"", "user_id,video_id\n\"\\N\",v", `\N`},
		{"", "user_id,video_id\r a\\n ,v\r", ` a\n `},
		{"", `{"user_id":"NULL","video_id":"v"}`, "NULL"},
		{"csv", "user_id\tvideo_id\nsite\\nancy\tv", `site\nancy`},
		{"none", "user_id|video_id\n\"a\\|v", `"a\`},
		{"backslash", "user_id\tvideo_id\n\"a\"\\t\\\\n\\\\\tv", "\"a\"\t\\n\\"},
		{"backslash", "user_id\tvideo_id\na\\\tb\\\nc\tv", "a\tb\nc"},
		{"backslash", "user_id\tvideo_id\n\\\\N\tv", `\N`},
	} {
		next, err := Format{Quoting: c.quoting}.newReader(strings.NewReader(c.file), reactionColumns())
		require.NoError(t, err, c.file)
		l, err := next()
		require.NoError(t, err)
		require.NoError(t, l.problem, c.file)
		require.Equal(t, fields{c.user, "v", "LIKE"}, l.fields, c.file)
	}
}

// R58
func TestUnreadableFileGetsOneErrorWithItsCause(t *testing.T) {
	t.Parallel()
	byPosition := Format{Columns: map[string]string{"user_id": "1", "video_id": "2"}}
	for _, c := range []struct {
		format      Format
		file, cause string
	}{
		{Format{}, "\uFEFF\r\n", "is empty"},
		{Format{}, header, "only a header"},
		{Format{}, "PK\x03\x04\x14\x00", "spreadsheet"},
		{Format{}, "\xfd7zXZ\x00", "compressed"},
		{Format{}, `[{"user_id":1}]`, "JSON array"},
		{Format{}, "{\n\"user_id\":1}", "on one line"},
		{Format{}, `<?xml version="1.0"?>`, "XML"},
		{Format{}, `COPY likes ("user", video) FROM stdin;`, "COPY block"},
		{Format{}, "-- MySQL dump", "SQL dump"},
		{Format{}, `insert into likes values ("a","b");`, "SQL dump"},
		{Format{}, " user_id | video_id\n---------+---------\n 1 | 2", "padded"},
		{Format{}, "user_id video_id\n1 2", "--delimiter"},
		{Format{}, "userId;movieId\n1;2", `no column for video_id`},
		{Format{}, "user_id,video_id,stars\n1,2,1", "column 3 may hold the reactions"},
		{Format{}, "user_id,video_id,VoteTypeId\n1,2,3", "column 3 may hold the reactions"},
		{Format{}, "user_id,video_id,deleted_at\n1,2,2020-01-01", "column 3 may hold the reactions"},
		{Format{}, "user_id\tvideo_id\na\\\\b\t2", "--quoting backslash"},
		{Format{}, header + "1,2,0,", `line 2: reaction: want a value that --like, --dislike or --none lists, have "0"`},
		{Format{}, header + ",2,deleted,", "user_id: is empty"},
		{Format{}, header + "1,2,,", `lists, have ""`},
		{Format{}, header + "1,2,1,5/1/2024", "--date-order"},
		{Format{Like: []string{"yes"}}, header + "1,2,y,", `--like or --dislike, have "y"`},
		{Format{Like: []string{"yes"}}, "user_id,video_id\n1,2", "need a column"},
		{Format{Columns: map[string]string{"user": "1"}}, header, `have "user"`},
		{Format{Columns: map[string]string{"created_at": "5"}}, header, "no column for created_at"},
		{Format{Columns: map[string]string{"video_id": "1"}}, header, "the same column"},
		{byPosition, "ann,cat\nbob,cat", "--first-line"},
	} {
		_, rejected, err := importText(t.Context(), Importer{Format: c.format}, c.file) // without a Store, so nothing can change
		require.ErrorIs(t, err, ErrFormat, c.file)
		require.ErrorContains(t, err, c.cause)
		require.Empty(t, rejected)
	}
}

func TestReaderFindsKeysThatFirstObjectOmits(t *testing.T) {
	t.Parallel()
	next, err := Format{}.newReader(strings.NewReader(`{"user_id":1,"video_id":2}`+"\n"+`{"user_id":1,"video_id":3,"value":-1,"createdAt":0}`), reactionColumns())
	require.NoError(t, err)
	for _, want := range []fields{{"1", "2", "LIKE"}, {"1", "3", "-1", "0"}} {
		l, err := next()
		require.NoError(t, err)
		require.Equal(t, want, l.fields)
	}
}

func TestReaderRefusesTotalsWithUnusedDislikes(t *testing.T) {
	t.Parallel()
	_, err := Format{}.newReader(strings.NewReader("video_id,likes,downloads,downvotes\ncat,1,2,3"), totalsColumns())
	require.ErrorContains(t, err, "column 4 may hold the dislikes")
}

func TestImportReadsJSONAfterShortFirstLine(t *testing.T) {
	t.Parallel()
	require.Equal(t, Summary{Changed: 1, Rejected: 1}, newDatabase(t).load(`{"crea`+"\n"+`{"user_id":1,"video_id":2}`, "1 want one J"))
}

// R58
func TestExportKeepsIDsThatLookLikeNull(t *testing.T) {
	t.Parallel()
	db := newDatabase(t)
	db.load("user_id,video_id\n" + `"\N","a,""b"` + "\n" + `ann,"NULL"`)
	require.Equal(t, Summary{Unchanged: 2}, db.load(db.export("csv")))
}
