// This file is added to the standard library's package time by go build -overlay.
// The overlay also renames the original function Now to systemNow.

package time

import "syscall"

var clockOffset = readClockOffset()

func readClockOffset() Duration {
	text, _ := syscall.Getenv("LIKEWISE_CLOCK_OFFSET")
	offset, err := ParseDuration(text)
	if err != nil {
		panic("LIKEWISE_CLOCK_OFFSET: " + err.Error())
	}
	return offset
}

// Now returns the local time plus clockOffset. The monotonic reading has no offset,
// so timers and measured durations are correct.
func Now() Time {
	t := systemNow()
	monotonic := t.ext
	t = t.Add(clockOffset)
	if t.wall&hasMonotonic != 0 {
		t.ext = monotonic
	}
	return t
}
