package api

import (
	"likewise/proto/likewise/v1/likewisev1connect"
	"likewise/regions/auth"
)

// AccessTable returns the permission that each RPC requires. rpc.Authenticate rejects calls of any RPC that the table
// lacks. Reading counts requires a bearer token only if privateCounts is true.
func AccessTable(privateCounts bool) map[string]auth.Access { //nolint:revive // the parameter is a setting
	counts := auth.AccessPublic
	if privateCounts {
		counts = auth.AccessUserOrService
	}

	return map[string]auth.Access{
		likewisev1connect.ReactionServiceSetReactionProcedure:       auth.AccessUser,
		likewisev1connect.ReactionServiceDeleteReactionProcedure:    auth.AccessUser,
		likewisev1connect.ReactionServiceCastVoteProcedure:          auth.AccessUser,
		likewisev1connect.ReactionServiceGetReactionProcedure:       auth.AccessUser,
		likewisev1connect.ReactionServiceBatchGetReactionsProcedure: auth.AccessUser,
		likewisev1connect.ReactionServiceListMyReactionsProcedure:   auth.AccessUser,
		likewisev1connect.ReactionServiceExportMyDataProcedure:      auth.AccessUser,
		likewisev1connect.ReactionServiceEraseMeProcedure:           auth.AccessUser,
		likewisev1connect.ReactionServiceGetCountsProcedure:         counts,
		likewisev1connect.ReactionServiceBatchGetCountsProcedure:    counts,
		likewisev1connect.ReactionServiceWatchCountsProcedure:       counts,
		likewisev1connect.AdminServiceSetVideoStateProcedure:        auth.AccessAdmin,
		likewisev1connect.AdminServiceMergeVideosProcedure:          auth.AccessAdmin,
		likewisev1connect.AdminServiceMergeUsersProcedure:           auth.AccessAdmin,
		likewisev1connect.AdminServiceListUserReactionsProcedure:    auth.AccessAdmin,
		likewisev1connect.AdminServiceListVideoStatesProcedure:      auth.AccessAdmin,
		likewisev1connect.AdminServiceListTopVideosProcedure:        auth.AccessAdmin,
		likewisev1connect.AdminServiceListNetworksProcedure:         auth.AccessAdmin,
		likewisev1connect.AdminServiceVerifyVideoProcedure:          auth.AccessAdmin,
		likewisev1connect.AdminServiceListReactionsProcedure:        auth.AccessAdmin,
		likewisev1connect.AdminServicePreviewClearProcedure:         auth.AccessAdmin,
		likewisev1connect.AdminServiceClearReactionsProcedure:       auth.AccessAdmin,
		likewisev1connect.AdminServiceUndoClearProcedure:            auth.AccessAdmin,
		likewisev1connect.AdminServiceListClearsProcedure:           auth.AccessAdmin,
		likewisev1connect.AdminServiceEraseUserProcedure:            auth.AccessAdmin,
		likewisev1connect.AdminServiceListRepairsProcedure:          auth.AccessAdmin,
		likewisev1connect.ChangeServiceListChangesProcedure:         auth.AccessChanges,
	}
}
