// Package world builds regions that can fail: nodes of the likewise binary, a
// PostgreSQL primary and standbys, each on a host of its own, and a network
// between them of which every link can be broken by name.
//
// A program calls Start inside of wan.Enclose. What stands where:
//
//	host            what                                      port
//	eu-1, eu-2, …   the nodes of each region                  8080, 8180, 7947, 7946
//	primary         the database, in the first region         5432
//	us-standby, …   with Config.Standbys, in each further one 5432
//	eu-clients, …   where Clients of a region dial from       -
//	eu-1-database   with Config.ProxiedDatabase, what that    5432
//	                node takes for the primary
//
// The nodes know the database by an address with several hosts, the primary and
// then the standbys, as an operator gives it who lets a standby take over: they
// find a standby that was promoted by themselves, and write to none that was not.
//
// The harness itself goes by ways that no fault breaks: to the databases by
// sockets in a folder, and to the nodes, when it asks whether they serve, from an
// address that is in no region. Its clients go where users go.
//
// Whatever was acknowledged survives a crash of the database here, although no
// commit waits for the disk: see postgres.CrashSafe.
package world
