// Package environments tests likewise together with other programs.
//
// The tests run real nodes behind PgBouncer, nginx and HAProxy, on PostgreSQL 12, 15 and 18, and across
// database restores and Patroni failovers.
// They also run the demo, and drive the like button in Chromium and Firefox.
//
// The tests have the build tag "environments". The script with-programs installs the programs:
//
//	e2e/environments/with-programs go test -tags environments ./e2e/environments/...
package environments
