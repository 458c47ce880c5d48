// Package moderation holds the operations with which the owner of a site examines, moves and removes reactions.
//
// A long operation consists of steps. Each step reads and writes a bounded number of rows, and returns the position
// for the next step. So any node can do the next step, and a client can repeat a step after an error.
// Reactions change only by ordinary writes, with the cause storage.CauseAdmin.
package moderation
