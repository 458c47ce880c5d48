package transfer

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"likewise/storage"
)

// noTime returns the Unix epoch, the timestamp given to an imported reaction that has no created_at. It is older
// than every erasure and every real timestamp. An export writes it as 1970-01-01T00:00:00Z, which imports unchanged.
func noTime() time.Time { return time.Unix(0, 0) }

// toSet validates an imported line and converts it to a write. The caller must fill in the slot.
func (f Format) toSet(text fields, now time.Time) (set storage.Set, err error) {
	var ok bool
	if text[0] == "" {
		return set, errors.New("user_id: is empty or NULL")
	}
	set.User, ok = encodeUserID(text[0])
	if !ok {
		return set, errors.New("user_id: want " + storage.UserIDRule)
	}

	set.Video = storage.VideoID(text[1])
	if !set.Video.Valid() {
		return set, errors.New("video_id: want " + storage.VideoIDRule)
	}

	set.Desired, ok = f.reaction(text[2])
	if !ok && (len(f.Like) == 0 || len(f.None) > 0) {
		return set, fmt.Errorf("reaction: want a value that --like, --dislike or --none lists, have %.20q", text[2])
	}

	set.Cause = storage.CauseImport
	set.ImportedTime, err = f.parseTime(strings.TrimSpace(text[3]), now)
	return set, err
}

// reaction parses a value of an imported file's reaction column. It returns None and false for an unknown value. "0"
// is unknown unless f lists it, because it is ambiguous: it means a dislike in a boolean column, but no reaction in
// a column of 1, 0 and -1.
func (f Format) reaction(value string) (_ storage.Reaction, known bool) {
	value = plainValue(value)
	among := func(list ...string) bool {
		return slices.ContainsFunc(list, func(listed string) bool { return strings.EqualFold(plainValue(listed), value) })
	}

	switch {
	case among(f.Like...):
		return storage.Like, true
	case among(f.Dislike...):
		return storage.Dislike, true
	case among(f.None...):
		return storage.None, true
	case len(f.Like) > 0: // custom values turn off the defaults below: in star ratings, "1" is not a like
		return storage.None, false
	case among("LIKE", "1", "+1", "true", "t"):
		return storage.Like, true
	case among("DISLIKE", "-1", "false", "f"):
		return storage.Dislike, true
	}
	return storage.None, among("NONE")
}

// plainValue normalizes a decimal number, so that equal numbers are equal strings: "4.0" becomes "4", "4,50" becomes
// "4.5".
func plainValue(value string) string {
	value = strings.TrimSpace(value)
	if !strings.ContainsAny(value, ".,") {
		return value
	}
	return strings.TrimSuffix(strings.TrimRight(strings.Replace(value, ",", ".", 1), "0"), ".")
}

// parseTime reads the times that databases and spreadsheets write. Without a zone, the time is in UTC.
func (f Format) parseTime(text string, now time.Time) (time.Time, error) {
	if text == "" || text == "0" || strings.HasPrefix(text, "0000-00-00") { // MySQL's zero date
		return noTime(), nil
	}

	t, ok := parseUnixTime(text)
	if !ok {
		date, clock, _ := strings.Cut(strings.Replace(strings.TrimSuffix(text, " UTC"), "T", " ", 1), " ")
		clock = strings.ReplaceAll(clock, " ", "")
		layout := f.dateLayout(date)
		if layout == "" {
			return t, fmt.Errorf("created_at: want --date-order dmy or mdy for a date with slashes, have %.40q", text)
		}

		var err error
		t, err = time.Parse(layout+"T"+clockLayout(clock), date+"T"+clock)
		if err != nil {
			return t, fmt.Errorf("created_at: want a time such as 2024-05-01T12:00:00Z or 1714564800, have %.40q", text)
		}
	}

	if t.Unix() < 0 || t.After(now) {
		return t, fmt.Errorf("created_at: want a time between 1970 and now, have %.40q", text)
	}
	// The database stores microseconds. With more precision, a line would look newer than its own row in a second
	// import.
	return t.Truncate(time.Microsecond), nil
}

// parseUnixTime reads seconds, milliseconds, microseconds or nanoseconds since 1970, and tells the unit by the
// number of digits. It refuses times before 1973, because a short number such as 20240501 is a date.
func parseUnixTime(text string) (time.Time, bool) {
	whole, _, _ := strings.Cut(text, ".")
	if len(whole) < 9 || len(whole) > 19 || strings.Trim(text, "0123456789.") != "" {
		return time.Time{}, false
	}
	if _, err := strconv.ParseInt(whole, 10, 64); err != nil {
		return time.Time{}, false
	}

	since, err := time.ParseDuration(text + [...]string{"s", "ms", "us", "ns"}[(len(whole)-9)/3])
	return time.Unix(0, 0).Add(since), err == nil
}

// dateLayout returns the layout for time.Parse, or "" if the order of day and month is unknown.
func (f Format) dateLayout(date string) string {
	year := "2006"
	if strings.LastIndexAny(date, "./") == len(date)-len("/06") {
		year = "06"
	}

	separator := strings.IndexAny(date, "./")
	switch {
	case separator < 0:
		return time.DateOnly
	case separator == len("2006"):
		return "2006/1/2"
	}

	layouts := map[string]string{"dmy": "2/1/" + year, "mdy": "1/2/" + year}
	if date[separator] == '.' {
		return strings.ReplaceAll(layouts[cmp.Or(f.DateOrder, "dmy")], "/", ".")
	}
	return layouts[f.DateOrder]
}

// clockLayout returns the layout of a time of day without spaces. Trying all layouts would be several times slower.
func clockLayout(clock string) string {
	zone := ""
	if i := strings.IndexAny(clock, "Z+-"); i >= 0 {
		zone = clock[i:]
		clock = clock[:i]

		switch {
		case strings.Contains(zone, ":"):
			zone = "Z07:00"
		case len(zone) == len("+0200"):
			zone = "Z0700"
		default:
			zone = "Z07"
		}
	}

	layout := [...]string{"", "15:04", "15:04:05"}[min(strings.Count(clock, ":"), 2)]
	if strings.HasSuffix(clock, "M") {
		layout = strings.Replace(layout, "15", "3", 1) + "PM"
	}
	return layout + zone
}
