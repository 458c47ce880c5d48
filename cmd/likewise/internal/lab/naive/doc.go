// Package naive holds the obvious designs of a like counter, as baselines for sqlstore.Store.
// The demo compares correctness, and the Lab also compares speed.
//
// # For the demo
//
// Two naive counters get the same traffic and use the same database as Likewise.
// Each request gives them one event, "was X, now Y", according to the user's device. Their
// statements are atomic and their SQL is sound. They drift because they count events:
//
//   - Blind adds one for each event ("likes = likes + 1"). It counts a request twice after a
//     double click or a lost reply. It also counts a user twice if two devices both report "no
//     reaction yet". The error only grows, because the table has no data for a recount.
//
//   - ReadThenWrite reads the count, adds in Go and writes the sum. It has all errors of Blind
//     and also loses updates: two workers that read the same count write the same sum. Hot
//     videos lose the most updates.
//
// Both counters run with synchronous_commit off. That makes them cheaper than a durable
// counter, so they do not slow the demo's traffic. It does not affect their drift, because an
// asynchronous commit is visible at once.
//
// # For the Lab
//
// LabDB has three naive counters that show the effect of each click. LabDB also damages a stored
// count on purpose, so that the Lab can show the repair.
//
// RowStore counts correctly, and is as durable as sqlstore.Store. It runs one transaction for each
// write, with one or several counter rows for each video.
package naive
