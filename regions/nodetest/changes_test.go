package nodetest

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"likewise/e2e/harness/apiclient"
	likewisev1 "likewise/proto/likewise/v1"
	"likewise/regions/auth"
	"likewise/storage"
	"likewise/storage/changes"
)

var changeTime = time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)

// listChanges is a stub of the change log with one change for each cause. Its cursor describes the request.
// It fails whenever the store's Get fails, so that tests can inject errors.
func (n *node) listChanges(ctx context.Context, req changes.Request) (changes.Page, error) {
	page := changes.Page{Cursor: fmt.Sprint(req), More: true, AsOf: changeTime}
	for _, cause := range []storage.Cause{storage.CauseUser, storage.CauseImport, storage.CauseErasure, storage.CauseCleanup, storage.CauseAdmin} {
		page.Changes = append(page.Changes, changes.Change{
			ID: "7-2-2540b2a7", Video: "cat", User: "a!2Fb", Previous: storage.Like, Version: 2, Time: changeTime, Cause: cause,
		})
	}
	_, err := n.store.Get(ctx, 0, "cat", "alice")
	return page, err
}

func (n *node) getChanges(t *testing.T, query string) answer {
	t.Helper()
	header := map[string]string{"Authorization": "Bearer " + mintClaims(t, auth.Claims{Scopes: []string{auth.ScopeChanges}})}
	return n.rest(t, restCall{Method: http.MethodGet, Path: "/v1/changes?" + query, Header: header})
}

// R27
func TestListChangesConvertsRequestAndPage(t *testing.T) {
	t.Parallel()
	n, longest := startNode(t, "n1"), strings.Repeat("c", 5000)
	for query, want := range map[string]changes.Request{
		"start=LATEST":                             {Start: changes.Latest, Last: 255, PageSize: 1000},
		"start=OLDEST":                             {Start: changes.Oldest, Last: 255, PageSize: 1000},
		"start=NOW&slots=128-255&pageSize=256":     {Start: changes.Now, First: 128, Last: 255, PageSize: 256},
		"startTime=2026-12-01T00:00:00Z&slots=7-7": {Start: changes.AtTime, Time: changeTime, First: 7, Last: 7, PageSize: 1000},
		"pageSize=5000&cursor=" + longest:          {Cursor: longest, PageSize: 5000},
	} {
		var list []string
		for _, cause := range []string{"USER", "IMPORT", "ERASURE", "CLEANUP", "ADMIN"} {
			list = append(list, `{"id": "7-2-2540b2a7", "videoId": "cat", "userId": "a/b", "previousReaction": "LIKE", "reaction": "NONE",
				"version": "2", "time": "2026-12-01T00:00:00Z", "cause": "`+cause+`"}`)
		}
		page := fmt.Sprintf(`{"changes": [%s], "cursor": "%v", "more": true, "asOf": "2026-12-01T00:00:00Z"}`, strings.Join(list, ","), want)
		require.JSONEq(t, page, n.getChanges(t, query).Raw, "%.50s", query)
	}
}

func TestListChangesErrorNamesWhatToChange(t *testing.T) {
	t.Parallel()
	const onePosition, slots = "set exactly one of cursor, start and startTime", "slots must be a range within 0-255, such as 0-127"
	n, cursor := startNode(t, "n1"), "cursor="+strings.Repeat("c", 5000)
	for query, want := range map[string]string{
		"":                        onePosition,
		cursor + "&start=NOW":     onePosition,
		cursor + "&slots=0-7":     "leave out slots: a cursor remembers its range of slots",
		"start=now":               `the field "start" must be OLDEST, NOW or LATEST`,
		"startTime=yesterday":     `the field "startTime" must be a time with a zone, such as "2026-12-01T00:00:00Z"; in a URL, write + as %2B`,
		"start=NOW&pageSize=255":  "pageSize must be 256 to 5000",
		"start=NOW&pageSize=5001": "pageSize must be 256 to 5000",
		"start=NOW&slots=7":       slots,
		"start=NOW&slots=-1-7":    slots,
		"start=NOW&slots=8-7":     slots,
		"start=NOW&slots=0-256":   slots,
	} {
		got := n.getChanges(t, query)
		requireProblem(t, got, http.StatusBadRequest, "invalid-request")
		require.Equal(t, want, got.Body["detail"], "%.50s", query)
		require.Less(t, len(got.Raw), 450)
	}
	req := apiclient.NewRequest(opsToken(t), &likewisev1.ListChangesRequest{StartTime: &timestamppb.Timestamp{Seconds: 1 << 62}})
	_, err := apiclient.GRPC(t).Send(t.Context(), apiclient.At(n.opsAddr()), req)
	require.Contains(t, requireCode(t, connect.CodeInvalidArgument, err).Message(), "start_time")
	require.Zero(t, n.store.Gets.Load(), "an invalid request reached the change log")
}

// R27
func TestListChangesCursorErrorSaysWhereToContinue(t *testing.T) {
	t.Parallel()
	inFakeTime(t, func(t *testing.T) {
		n := startNode(t, "n1")
		for _, c := range []struct {
			err                error
			status             int
			slug, member, want string
		}{
			{&storage.CursorExpiredError{Oldest: changeTime.Add(time.Microsecond)}, http.StatusGone, "cursor-expired", "oldestTime", "2026-12-01T00:00:00.000001Z"},
			{&storage.CursorRewoundError{AsOf: changeTime}, http.StatusConflict, "cursor-rewound", "asOf", "2026-12-01T00:00:00Z"},
			{storage.ErrInvalidCursor, http.StatusBadRequest, "invalid-request", "detail", "send the cursor of the previous page"},
		} {
			n.fail(c.err)
			got := n.getChanges(t, "cursor=c")
			requireProblem(t, got, c.status, c.slug)
			require.Contains(t, got.Body[c.member], c.want)
		}
	})
}
