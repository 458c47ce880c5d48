// Package release holds the image, the scripts of a release, and the tests of the released files.
// "make test-release" builds these files and runs the tests, which need Linux and root.
package release
