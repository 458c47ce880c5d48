// Package storagetest gives each test its own database on a real server.
//
// A test package calls [Main] from its TestMain. The first test that needs a database starts
// PostgreSQL without durability. This server stops with the process. It leaves only a result of
// initdb in the cache folder, which speeds up the next start.
// LIKEWISE_TEST_DATABASE_URL selects a running server instead. A test that cannot get a
// database fails; it is never skipped.
//
// With LIKEWISE_TEST_DATABASE=cockroach, the server is CockroachDB: one node in each of three
// regions, or the cluster at LIKEWISE_TEST_DATABASE_URL. The binary comes from COCKROACH_BINARY
// or the PATH. Without a binary the tests fail, and nothing is downloaded. Tests that call
// [NeedsPostgreSQL] are reported as not run. With LIKEWISE_TEST_DATABASE=emulated, package
// fakecockroach takes the place of CockroachDB.
//
// fixture.go bundles a test's Store and connection as a [Database].
// load.go writes to a Store while a background job runs, and measures whether the job slows the writes.
// job.go runs a job in a child process that a test can stop or kill.
//
// This package is for tests only. It imports sqlstore, so sqlstore and its dependencies can use it
// only from external test packages, such as sqlstore_test.
package storagetest
