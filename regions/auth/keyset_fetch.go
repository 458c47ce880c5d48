package auth

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
)

const (
	maxKeySetBytes = 256 << 10
	maxHeaderBytes = 32 << 10 // of the issuer's response
)

// fileReader returns a function that reads a key set from a file.
func fileReader(path string) func(context.Context) ([]byte, error) {
	return func(context.Context) ([]byte, error) {
		file, err := os.Open(path)
		if err != nil {
			return nil, fmt.Errorf("read the key set: %w", err)
		}
		defer file.Close()

		return readKeySet(file)
	}
}

func readKeySet(r io.Reader) ([]byte, error) {
	document, err := io.ReadAll(io.LimitReader(r, maxKeySetBytes+1))
	if err != nil {
		return nil, fmt.Errorf("read the key set: %w", err)
	}
	if len(document) > maxKeySetBytes {
		return nil, fmt.Errorf("the key set is larger than %d bytes", maxKeySetBytes)
	}
	return document, nil
}

// newKeyTransport returns a transport that uses no proxy, and closes its connection after each fetch.
func newKeyTransport() *http.Transport {
	return &http.Transport{
		DisableKeepAlives:      true,
		MaxResponseHeaderBytes: maxHeaderBytes,
		TLSClientConfig:        &tls.Config{MinVersion: tls.VersionTLS12},
	}
}

// urlReader returns a function that fetches a key set from a URL. The function follows no redirect:
// an attacker who can redirect the request could supply keys and forge tokens.
func urlReader(transport *http.Transport, rawURL string) func(context.Context) ([]byte, error) {
	client := &http.Client{
		Transport:     transport,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	errTimeout := fmt.Errorf("the fetch took longer than %s", fetchTimeout)

	return func(ctx context.Context) ([]byte, error) {
		ctx, cancel := context.WithTimeoutCause(ctx, fetchTimeout, errTimeout)
		defer cancel()

		document, err := fetch(ctx, client, rawURL)
		if err != nil && ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		return document, err
	}
}

// fetch gets a key set. Its errors never contain the URL, which may hold a password.
func fetch(ctx context.Context, client *http.Client, rawURL string) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, rawURL, http.NoBody)
	if err != nil {
		return nil, errors.New("the URL is invalid")
	}
	req.Header.Set("Accept", "application/jwk-set+json, application/json")

	resp, err := client.Do(req)
	if err != nil {
		if withURL, ok := errors.AsType[*url.Error](err); ok {
			err = withURL.Err
		}
		return nil, fmt.Errorf("fetch the key set: %w", err)
	}
	defer resp.Body.Close()

	switch {
	case resp.StatusCode >= 300 && resp.StatusCode < 400:
		return nil, fmt.Errorf("the server redirects (status %d), and redirects are not followed: configure the final URL", resp.StatusCode)
	case resp.StatusCode != http.StatusOK:
		return nil, fmt.Errorf("the server responded with status %d: check the URL and the server", resp.StatusCode)
	}
	return readKeySet(resp.Body)
}

// redactURL removes a URL's credentials and query, so that the URL is safe to log.
func redactURL(rawURL string) string {
	u, err := url.Parse(rawURL)
	if err != nil {
		return "an invalid URL"
	}
	return (&url.URL{Scheme: u.Scheme, Host: u.Host, Path: u.Path}).String()
}
