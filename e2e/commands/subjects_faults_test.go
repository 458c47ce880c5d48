//go:build faults

package commands

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"likewise/e2e/harness/apiclient"
	"likewise/e2e/harness/wait"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/storage"
	"likewise/storage/storagetest"
)

// subjects lists 40 shapes of the claim sub that login services send, then edge cases.
func subjects() map[string]string {
	return map[string]string{
		"Auth0 database":     "auth0|5f7c8ec7c33c6c004bbafe82",
		"Auth0 social":       "google-oauth2|103547991597142817347",
		"Auth0 SAML":         "samlp|Example Corp|jane@example.com",
		"Auth0 client":       "tPq7vX2mK9aLc4RzW8nB1dYe6HsJ3uFo@clients",
		"Keycloak":           "f47ac10b-58cc-4372-a567-0e02b2c3d479",
		"Keycloak federated": "f:2b1e7a52-91c3-4d0e-8f6a-5c4b3a291807:jane doe",
		"Firebase":           "Xk3mP9qR2sT7vW1yZ4bC6dF8gH0j",
		"Firebase custom":    "tenants/acme/users/42",
		"Entra pairwise":     "-AAAAAAAAAAAAAAAAAAAAIkzqFVrSaSaFHy782bb_aQ",
		"Entra guest":        "jane_example.com#EXT#@contoso.onmicrosoft.com",
		"ADFS base64":        "k3Jd8fH2+Lm9QwErTy5UiOp1AsDfGh7JkLzXcVb0NmQ=",
		"ADFS with slashes":  "/3Jd8fH2+Lm9Qw//Ty5UiOp1AsDfGh7JkLzXcVb0NmQ=",
		"Windows account":    `CONTOSO\jane`,
		"Windows machine":    `CONTOSO\HOST01$`,
		"Windows SID":        "S-1-5-21-3623811015-3361044348-30300820-1013",
		"Windows GUID":       "{3F2504E0-4F89-11D3-9A0C-0305E82C3301}",
		"SharePoint":         "i:0#.f|membership|jane@example.com",
		"LDAP":               "uid=jane,ou=people,dc=example,dc=com",
		"LDAP with escapes":  `CN=Doe\, Jane (Sales),OU=R&D,DC=example,DC=com`,
		"LDAP with umlauts":  "CN=Jürgen Müller,O=Beispiel",
		"X.509":              "/C=US/O=Example Inc./CN=Jane Doe",
		"Kerberos":           "jane/admin@EXAMPLE.COM",
		"Shibboleth":         "https://idp.example.edu/idp!https://sp.example.org/sp!84e411ea",
		"did:key":            "did:key:z6MkhaXgBZDvotDkL5257faiztiGiC2QtKLGpbnnEGta2doK",
		"did:web":            "did:web:example.com%3A3000:user:jane#key-1",
		"did:jwk":            "did:jwk:" + strings.Repeat("eyJjcnYiOiJQLTI1NiIs", 9),
		"e-mail":             "jane+video@example.com",
		"e-mail in capitals": "Jane+Video@example.com",
		"e-mail, apostrophe": "o'brien@example.com",
		"e-mail, quoted":     `"jane doe"@example.com`,
		"WebID URL":          "https://jane.example/profile/card#me",
		"OpenID 2 URL":       "https://login.example/id?user=AItOawk&v=2",
		"Salesforce":         "https://login.salesforce.com/id/00Dx0000000BV7z/005x00000012Q9P",
		"SPIFFE":             "spiffe://example.org/ns/default/sa/web",
		"GitHub Actions":     "repo:octo-org/octo-repo:ref:refs/heads/main",
		"AWS":                "arn:aws:iam::123456789012:user/jane",
		"Kubernetes":         "system:serviceaccount:default:web",
		"Apple":              "001234.5f7c8ec7c33c6c004bbafe82a1b2c3d4.0912",
		"Google":             "110169484474386276334",
		"Okta":               "00uid4BxXw6I6TV4m0g3",

		"slash":                "a/b",
		"stored form of slash": "a!2Fb",
		"trailing space":       "a/b ",
		"zero byte":            "a\x00b",
		"longest plain":        strings.Repeat("a", storage.MaxSubject),
		"longest escaped":      strings.Repeat("/", storage.MaxSubject),
	}
}

// R2: every call goes to both nodes, so one of the two nodes forwards it.
func TestRealSubjectsReactAndReadOnEveryNode(t *testing.T) {
	t.Parallel()
	f := newFixtures(t)
	database := migratedURL(t, "eu,us")
	eu := startNode(t, f.clusterNode("eu-1", database, "--peer-timeout", "5s"))
	us := startNode(t, f.clusterNode("us-1", database, "--peer-timeout", "5s", "--region", "us", "--join", eu.gossip))
	nodes := []*running{eu, us}
	for _, n := range nodes {
		awaitForwarding(t, n)
	}
	client := apiclient.REST(t)
	for shape, subject := range subjects() {
		token := devToken(subject)

		for _, n := range nodes {
			for _, message := range []proto.Message{
				&likewisev1.SetReactionRequest{VideoId: "cat", Reaction: likewisev1.Reaction_LIKE},
				&likewisev1.GetReactionRequest{VideoId: "cat"},
				&likewisev1.BatchGetReactionsRequest{VideoIds: []string{"cat"}},
			} {
				reply, err := client.Send(t.Context(), apiclient.At(n.addr), apiclient.NewRequest(token, message))
				require.NoError(t, err, shape)
				require.Regexp(t, `\bLIKE\b`, reply.Message, shape)
			}
		}
	}

	var stored []string
	var slotsMatch bool
	require.NoError(t, storagetest.Conn(t, database).QueryRow(t.Context(), `
			SELECT array_agg(user_id), bool_and(slot = get_byte(sha256(video_id::bytea || '\x00'::bytea || user_id::bytea), 0))
			  FROM reactions WHERE video_id = 'cat'`).Scan(&stored, &slotsMatch))
	require.True(t, slotsMatch, "the slot follows from the row")
	require.Len(t, stored, len(subjects()))
	require.Subset(t, stored, []string{"a!2Fb", "a!212Fb", "jane+video@example.com"})
	for _, id := range stored {
		require.Contains(t, slices.Collect(maps.Values(subjects())), storage.DecodeUserID(storage.UserID(id)))
	}
}

// awaitForwarding writes for new users until another node has served one write.
func awaitForwarding(t *testing.T, n *running) {
	t.Helper()
	users := 0
	wait.Until(t, "another node has served a write", func() bool {
		users++
		invoke(t, "set", "probe", "LIKE", "--addr", n.addr, "--user", fmt.Sprint("probe-", users))
		return n.hasMetric(t, `likewise_regions_forwarded_total{call="set",outcome="served"} 1`)
	})
}
