// Package nodetest tests whole nodes through their listeners. The nodes run in the test's process, on a fake store.
// Most tests use fake time and an in-memory network.
//
// These tests own the behaviour of the API's handlers. For a package such as auth, gateway or peer, they only prove
// that the node uses the package.
package nodetest
