// Package restore tests that running nodes continue with correct counts after a
// restore, a failover that lost data, or a major upgrade of PostgreSQL (R46).
//
// The tests have the build tag "environments". They need pg_dump and pg_restore
// beside the default server, and PostgreSQL 18 in LIKEWISE_POSTGRES_18_BIN.
package restore
