module likewise/e2e/compare

go 1.26.0

require (
	github.com/golang-jwt/jwt/v5 v5.3.1 // signs and verifies the users' tokens
	github.com/jackc/pgx/v5 v5.12.0 // the table service's database driver
	github.com/redis/rueidis v1.0.80 // the Redis service's client, which pipelines concurrent calls
	golang.org/x/sync v0.25.0 // errgroup
	likewise v0.0.0 // starts PostgreSQL and child processes
)

require (
	github.com/fergusstrange/embedded-postgres v1.34.0 // indirect
	github.com/jackc/pgpassfile v1.0.0 // indirect
	github.com/jackc/pgservicefile v0.0.0-20240606120523-5a60cdf6a761 // indirect
	github.com/jackc/puddle/v2 v2.2.3 // indirect
	github.com/lib/pq v1.10.9 // indirect
	github.com/xi2/xz v0.0.0-20171230120015-48954b6210f8 // indirect
	golang.org/x/sys v0.50.0 // indirect
	golang.org/x/text v0.44.0 // indirect
)

replace likewise => ../..
