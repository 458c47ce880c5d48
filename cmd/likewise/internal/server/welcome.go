package server

import (
	"fmt"
	"io"
	"net"
)

const welcomeText = `
Likewise is serving at %[1]s
Paste these lines into a page of a site that --cors-origins allows:

<script type="module" src="%[1]s/likewise.js"></script>
<like-button %[2]s></like-button>

`

// printWelcome prints a single node's address, and the HTML of its button. listener is the address of --listen.
func (c *Serve) printWelcome(w io.Writer, listener net.Addr) {
	attributes := `video-id="cat"`
	if c.Server.Auth.Visitors {
		attributes = `page visitors token-url=""`
	}

	if c.Domain != "" { // clients use port 443, even if that port is forwarded to another one
		fmt.Fprintf(w, welcomeText, "https://"+c.Domain, attributes)
		return
	}

	scheme := "http://"
	if c.TLSCert != "" {
		scheme = "https://"
	}

	host, port, _ := net.SplitHostPort(listener.String())
	if isAllInterfaces(host) {
		host = "localhost"
	}

	fmt.Fprintf(w, welcomeText, scheme+net.JoinHostPort(host, port), attributes)
	fmt.Fprintln(w, "For readers on other machines, replace the address with your public one.")
}
