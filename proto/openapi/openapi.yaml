# Generated from the .proto files by make generate. Do not edit.
openapi: 3.0.3
info:
    description: |-
        Likewise stores one reaction for each pair of video and user. It returns counts
        with the time up to which they are complete.

        The bearer token names the user; a body or query never does. 64-bit numbers are
        JSON strings, as in protobuf's JSON mapping. A node rejects a request with an
        unknown field or parameter. Errors are problem details (RFC 9457), and their
        member "type" identifies the kind of error.

        Connect, gRPC and gRPC-Web clients reach the same calls under
        /likewise.v1.ReactionService/, /likewise.v1.AdminService/ and /likewise.v1.ChangeService/.
    title: Likewise
    version: v1
servers:
    - url: /
security:
    - token: []
tags:
    - description: Stores reactions and returns counts.
      name: ReactionService
    - description: For operators. A node serves it only on its --ops-listen address.
      name: AdminService
    - description: Lets other systems follow every change. A node serves it only on its --ops-listen address.
      name: ChangeService
paths:
    /v1/changes:
        get:
            description: |-
                ListChanges returns the next page of the change log. The first call sets start or start_time. Each later call sets cursor, and may go to any node. A reader that stores the cursor in one transaction with its own data gets each change exactly once.

                The call fails with OUT_OF_RANGE and the detail CursorExpired if the log no longer holds the next change. It fails with FAILED_PRECONDITION and the detail CursorRewound if the database has lost changes that the reader has seen. A damaged cursor, or a cursor of another database, gives INVALID_ARGUMENT. After UNAVAILABLE, repeat the call with the same cursor.

                A node serves this call only on its --ops-listen address.
            operationId: ChangeService_ListChanges
            parameters:
                - description: The cursor of the previous page.
                  in: query
                  name: cursor
                  schema:
                    type: string
                - description: 'Where a new reader starts: OLDEST, NOW or LATEST.'
                  in: query
                  name: start
                  schema:
                    enum:
                        - OLDEST
                        - NOW
                        - LATEST
                    type: string
                - description: A new reader gets every change from this time on. It may also get a few earlier changes.
                  in: query
                  name: startTime
                  schema:
                    format: date-time
                    type: string
                - description: The slots that a new reader follows, such as "0-127". The default is all slots, "0-255". Readers with different ranges share the work. All changes of one video and user are in one slot.
                  in: query
                  name: slots
                  schema:
                    type: string
                - description: 'The maximum number of changes on the page: 256 to 5,000. The default, 0, means 1,000.'
                  in: query
                  name: pageSize
                  schema:
                    format: int32
                    maximum: 5000
                    minimum: 256
                    type: integer
                - $ref: '#/components/parameters/Timeout'
            responses:
                "200":
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/ListChangesResponse'
                    description: OK
                "400":
                    $ref: '#/components/responses/InvalidRequest'
                "401":
                    $ref: '#/components/responses/Unauthenticated'
                "403":
                    $ref: '#/components/responses/PermissionDenied'
                "409":
                    $ref: '#/components/responses/CursorRewound'
                "410":
                    $ref: '#/components/responses/CursorExpired'
                "499":
                    $ref: '#/components/responses/Canceled'
                "500":
                    $ref: '#/components/responses/Internal'
                "503":
                    $ref: '#/components/responses/Unavailable'
                "504":
                    $ref: '#/components/responses/DeadlineExceeded'
            tags:
                - ChangeService
    /v1/me:
        delete:
            description: EraseMe undoes all the caller's reactions before it replies. A reaction that is sent after the reply stays. The reply says when the caller's user id expires. A keyed hash of the id stays. After an error, a node may still finish the erasure. Repeat the call to be sure.
            operationId: ReactionService_EraseMe
            parameters:
                - $ref: '#/components/parameters/Timeout'
            responses:
                "200":
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/EraseMeResponse'
                    description: OK
                "400":
                    $ref: '#/components/responses/InvalidRequest'
                "401":
                    $ref: '#/components/responses/Unauthenticated'
                "429":
                    $ref: '#/components/responses/Overloaded'
                "499":
                    $ref: '#/components/responses/Canceled'
                "500":
                    $ref: '#/components/responses/Internal'
                "503":
                    $ref: '#/components/responses/Unavailable'
                "504":
                    $ref: '#/components/responses/DeadlineExceeded'
            tags:
                - ReactionService
    /v1/me/data:
        get:
            description: ExportMyData returns the caller's current likes and dislikes with the caller's user id, in pages of 1,000.
            operationId: ReactionService_ExportMyData
            parameters:
                - description: The next_page_token of the previous page, or empty for the first page.
                  in: query
                  name: pageToken
                  schema:
                    type: string
                - $ref: '#/components/parameters/Timeout'
            responses:
                "200":
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/ExportMyDataResponse'
                    description: OK
                "400":
                    $ref: '#/components/responses/InvalidRequest'
                "401":
                    $ref: '#/components/responses/Unauthenticated'
                "429":
                    $ref: '#/components/responses/Overloaded'
                "499":
                    $ref: '#/components/responses/Canceled'
                "500":
                    $ref: '#/components/responses/Internal'
                "503":
                    $ref: '#/components/responses/Unavailable'
                "504":
                    $ref: '#/components/responses/DeadlineExceeded'
            tags:
                - ReactionService
    /v1/me/reactions:
        get:
            description: ListMyReactions lists the caller's likes and dislikes, newest first. A reaction that does not change during the listing appears on exactly one page.
            operationId: ReactionService_ListMyReactions
            parameters:
                - description: 'The maximum number of reactions on the page: 1 to 100. The default, 0, means 100.'
                  in: query
                  name: pageSize
                  schema:
                    format: int32
                    maximum: 100
                    minimum: 0
                    type: integer
                - description: The next_page_token of the previous page, or empty for the first page.
                  in: query
                  name: pageToken
                  schema:
                    type: string
                - description: If true, each reaction also has the counts of its video, as GetCounts returns them by default.
                  in: query
                  name: withCounts
                  schema:
                    type: boolean
                - $ref: '#/components/parameters/Timeout'
            responses:
                "200":
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/ListMyReactionsResponse'
                    description: OK
                "400":
                    $ref: '#/components/responses/InvalidRequest'
                "401":
                    $ref: '#/components/responses/Unauthenticated'
                "429":
                    $ref: '#/components/responses/Overloaded'
                "499":
                    $ref: '#/components/responses/Canceled'
                "500":
                    $ref: '#/components/responses/Internal'
                "503":
                    $ref: '#/components/responses/Unavailable'
                "504":
                    $ref: '#/components/responses/DeadlineExceeded'
            tags:
                - ReactionService
    /v1/reaction-counts:batchGet:
        get:
            description: |-
                BatchGetCounts returns the counts of up to 100 videos, with the guarantees of GetCounts. A single video can have an error although the call succeeds.

                HTTP caches can store the response to a GET. Sort the ids, so that the same videos always have the same URL.
            operationId: ReactionService_BatchGetCountsByQuery
            parameters:
                - description: 1 to 100 video ids, each in the format of SetReactionRequest.video_id. Duplicates are allowed.
                  in: query
                  name: videoIds
                  required: true
                  schema:
                    items:
                        pattern: ^[^\x00-\x1f\x7f-\x9f]{1,255}$
                        type: string
                    maxItems: 100
                    minItems: 1
                    type: array
                - description: If set, each video's counts include every write that was acknowledged longer ago than this duration. See GetCountsRequest.max_staleness.
                  in: query
                  name: maxStaleness
                  schema:
                    pattern: ^(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                - description: If set, the counts include the write that returned this token. See GetCountsRequest.consistency_token.
                  in: query
                  name: consistencyToken
                  schema:
                    maxLength: 64
                    type: string
                - description: If true, each outcome also has the caller's reaction. See GetCountsRequest.own_reaction.
                  in: query
                  name: ownReaction
                  schema:
                    type: boolean
                - description: If true, the caller's reactions may be as old as counts are by default. See GetCountsRequest.allow_stale_own_reaction.
                  in: query
                  name: allowStaleOwnReaction
                  schema:
                    type: boolean
                - $ref: '#/components/parameters/IfNoneMatch'
                - $ref: '#/components/parameters/Timeout'
            responses:
                "200":
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/BatchGetCountsResponse'
                    description: OK
                "304":
                    $ref: '#/components/responses/NotModified'
                "400":
                    $ref: '#/components/responses/InvalidRequest'
                "401":
                    $ref: '#/components/responses/Unauthenticated'
                "403":
                    $ref: '#/components/responses/PermissionDenied'
                "429":
                    $ref: '#/components/responses/Overloaded'
                "499":
                    $ref: '#/components/responses/Canceled'
                "500":
                    $ref: '#/components/responses/Internal'
                "504":
                    $ref: '#/components/responses/DeadlineExceeded'
            security:
                - {}
                - token: []
            tags:
                - ReactionService
        post:
            description: |-
                BatchGetCounts returns the counts of up to 100 videos, with the guarantees of GetCounts. A single video can have an error although the call succeeds.

                HTTP caches can store the response to a GET. Sort the ids, so that the same videos always have the same URL.
            operationId: ReactionService_BatchGetCounts
            parameters:
                - $ref: '#/components/parameters/Timeout'
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/BatchGetCountsRequest'
                required: true
            responses:
                "200":
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/BatchGetCountsResponse'
                    description: OK
                "400":
                    $ref: '#/components/responses/InvalidRequest'
                "401":
                    $ref: '#/components/responses/Unauthenticated'
                "403":
                    $ref: '#/components/responses/PermissionDenied'
                "413":
                    $ref: '#/components/responses/TooLarge'
                "415":
                    $ref: '#/components/responses/UnsupportedMediaType'
                "429":
                    $ref: '#/components/responses/Overloaded'
                "499":
                    $ref: '#/components/responses/Canceled'
                "500":
                    $ref: '#/components/responses/Internal'
                "504":
                    $ref: '#/components/responses/DeadlineExceeded'
            security:
                - {}
                - token: []
            tags:
                - ReactionService
    /v1/reactions:batchGet:
        post:
            description: BatchGetReactions returns the caller's reactions to up to 100 videos, with the guarantee of GetReaction. A single video can have an error although the call succeeds.
            operationId: ReactionService_BatchGetReactions
            parameters:
                - $ref: '#/components/parameters/Timeout'
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/BatchGetReactionsRequest'
                required: true
            responses:
                "200":
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/BatchGetReactionsResponse'
                    description: OK
                "400":
                    $ref: '#/components/responses/InvalidRequest'
                "401":
                    $ref: '#/components/responses/Unauthenticated'
                "413":
                    $ref: '#/components/responses/TooLarge'
                "415":
                    $ref: '#/components/responses/UnsupportedMediaType'
                "429":
                    $ref: '#/components/responses/Overloaded'
                "499":
                    $ref: '#/components/responses/Canceled'
                "500":
                    $ref: '#/components/responses/Internal'
                "504":
                    $ref: '#/components/responses/DeadlineExceeded'
            tags:
                - ReactionService
    /v1/users/{userId}:
        delete:
            description: |-
                EraseUser erases the given user, as EraseMe erases the caller.

                A node serves this call only on its --ops-listen address.
            operationId: AdminService_EraseUser
            parameters:
                - description: 'The user''s id, as in the user''s token: 1 to 255 bytes of UTF-8.'
                  in: path
                  name: userId
                  required: true
                  schema:
                    type: string
                - $ref: '#/components/parameters/Timeout'
            responses:
                "200":
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/EraseUserResponse'
                    description: OK
                "400":
                    $ref: '#/components/responses/InvalidRequest'
                "401":
                    $ref: '#/components/responses/Unauthenticated'
                "403":
                    $ref: '#/components/responses/PermissionDenied'
                "499":
                    $ref: '#/components/responses/Canceled'
                "500":
                    $ref: '#/components/responses/Internal'
                "503":
                    $ref: '#/components/responses/Unavailable'
                "504":
                    $ref: '#/components/responses/DeadlineExceeded'
            tags:
                - AdminService
    /v1/videos/{videoId}/reaction:
        delete:
            description: DeleteReaction undoes the caller's reaction to a video. It is equivalent to SetReaction with NONE.
            operationId: ReactionService_DeleteReaction
            parameters:
                - description: 'The video''s id: 1 to 255 bytes of UTF-8 without control characters.'
                  in: path
                  name: videoId
                  required: true
                  schema:
                    pattern: ^[^\x00-\x1f\x7f-\x9f]{1,255}$
                    type: string
                - description: An optional key that makes retries safe. See SetReactionRequest.idempotency_key.
                  in: query
                  name: idempotencyKey
                  schema:
                    pattern: ^[\x21-\x7e]{0,128}$
                    type: string
                - description: If set, the write succeeds only if the reaction has this version. See SetReactionRequest.expected_version.
                  in: query
                  name: expectedVersion
                  schema:
                    pattern: ^[0-9]{1,19}$
                    type: string
                - $ref: '#/components/parameters/IdempotencyKey'
                - $ref: '#/components/parameters/IfMatch'
                - $ref: '#/components/parameters/IfNoneMatchAny'
                - $ref: '#/components/parameters/Timeout'
            responses:
                "200":
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/DeleteReactionResponse'
                    description: OK
                    headers:
                        ETag:
                            $ref: '#/components/headers/ETag'
                "400":
                    $ref: '#/components/responses/InvalidRequest'
                "401":
                    $ref: '#/components/responses/Unauthenticated'
                "409":
                    $ref: '#/components/responses/VideoNotActive'
                "410":
                    $ref: '#/components/responses/VideoDeleted'
                "412":
                    $ref: '#/components/responses/VersionMismatch'
                "422":
                    $ref: '#/components/responses/IdempotencyKeyReused'
                "429":
                    $ref: '#/components/responses/Overloaded'
                "499":
                    $ref: '#/components/responses/Canceled'
                "500":
                    $ref: '#/components/responses/Internal'
                "503":
                    $ref: '#/components/responses/Unavailable'
                "504":
                    $ref: '#/components/responses/DeadlineExceeded'
            tags:
                - ReactionService
        get:
            description: GetReaction returns the caller's reaction to a video. The result includes every write that was acknowledged before the call, in any region. If the video is deleted, the call fails with NOT_FOUND.
            operationId: ReactionService_GetReaction
            parameters:
                - description: 'The video''s id: 1 to 255 bytes of UTF-8 without control characters.'
                  in: path
                  name: videoId
                  required: true
                  schema:
                    pattern: ^[^\x00-\x1f\x7f-\x9f]{1,255}$
                    type: string
                - $ref: '#/components/parameters/IfNoneMatch'
                - $ref: '#/components/parameters/Timeout'
            responses:
                "200":
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/GetReactionResponse'
                    description: OK
                    headers:
                        ETag:
                            $ref: '#/components/headers/ETag'
                "304":
                    $ref: '#/components/responses/NotModified'
                "400":
                    $ref: '#/components/responses/InvalidRequest'
                "401":
                    $ref: '#/components/responses/Unauthenticated'
                "410":
                    $ref: '#/components/responses/VideoDeleted'
                "429":
                    $ref: '#/components/responses/Overloaded'
                "499":
                    $ref: '#/components/responses/Canceled'
                "500":
                    $ref: '#/components/responses/Internal'
                "503":
                    $ref: '#/components/responses/Unavailable'
                "504":
                    $ref: '#/components/responses/DeadlineExceeded'
            tags:
                - ReactionService
        put:
            description: |-
                SetReaction sets the caller's reaction to a video. Setting the same reaction again changes nothing.

                It fails with FAILED_PRECONDITION if the video is disabled or deleted, or if expected_version does not match. It fails with ALREADY_EXISTS if the idempotency key was used for a different request. After UNAVAILABLE with the detail OutcomeUnknown, retry with the same idempotency key.

                Over HTTP, If-Match: "7" is equivalent to expected_version 7, and If-None-Match: * to expected_version 0. The response's ETag is the version.
            operationId: ReactionService_SetReaction
            parameters:
                - description: The video, post or other item that the user reacts to. A video needs no registration. The id has 1 to 255 bytes of UTF-8 without control characters.
                  in: path
                  name: videoId
                  required: true
                  schema:
                    pattern: ^[^\x00-\x1f\x7f-\x9f]{1,255}$
                    type: string
                - $ref: '#/components/parameters/IdempotencyKey'
                - $ref: '#/components/parameters/IfMatch'
                - $ref: '#/components/parameters/IfNoneMatchAny'
                - $ref: '#/components/parameters/Timeout'
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/SetReactionRequest'
                required: true
            responses:
                "200":
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/SetReactionResponse'
                    description: OK
                    headers:
                        ETag:
                            $ref: '#/components/headers/ETag'
                "400":
                    $ref: '#/components/responses/InvalidRequest'
                "401":
                    $ref: '#/components/responses/Unauthenticated'
                "409":
                    $ref: '#/components/responses/VideoNotActive'
                "410":
                    $ref: '#/components/responses/VideoDeleted'
                "412":
                    $ref: '#/components/responses/VersionMismatch'
                "413":
                    $ref: '#/components/responses/TooLarge'
                "415":
                    $ref: '#/components/responses/UnsupportedMediaType'
                "422":
                    $ref: '#/components/responses/IdempotencyKeyReused'
                "429":
                    $ref: '#/components/responses/Overloaded'
                "499":
                    $ref: '#/components/responses/Canceled'
                "500":
                    $ref: '#/components/responses/Internal'
                "503":
                    $ref: '#/components/responses/Unavailable'
                "504":
                    $ref: '#/components/responses/DeadlineExceeded'
            tags:
                - ReactionService
    /v1/videos/{videoId}/reaction-counts:
        get:
            description: |-
                GetCounts returns a video's numbers of likes and dislikes. If the video is deleted, the call fails with NOT_FOUND.

                Without max_staleness and consistency_token, the counts are normally at most 2 seconds old (6 seconds on CockroachDB). If the node cannot read such counts, it returns older ones, by default up to 60 seconds old. Beyond that age, the call fails with UNAVAILABLE.
            operationId: ReactionService_GetCounts
            parameters:
                - description: 'The video''s id: 1 to 255 bytes of UTF-8 without control characters.'
                  in: path
                  name: videoId
                  required: true
                  schema:
                    pattern: ^[^\x00-\x1f\x7f-\x9f]{1,255}$
                    type: string
                - description: |-
                    If set, the counts include every write that was acknowledged longer ago than this duration. The value 0 asks for all writes that were acknowledged before the call. If the node cannot read such counts, the call fails with UNAVAILABLE.

                    On CockroachDB, as_of may be older than this duration by the database's maximum clock offset.
                  in: query
                  name: maxStaleness
                  schema:
                    pattern: ^(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                - description: If set, the counts include the write that returned this token. If the node cannot read such counts, the call fails with UNAVAILABLE. A malformed token fails with INVALID_ARGUMENT.
                  in: query
                  name: consistencyToken
                  schema:
                    maxLength: 64
                    type: string
                - description: If true, the response also has the caller's reaction, and the counts include that reaction unless the response sets counts_may_lack_own_reaction. The call then needs a user's token, and HTTP caches do not store the response.
                  in: query
                  name: ownReaction
                  schema:
                    type: boolean
                - description: |-
                    If true, the caller's reaction may be as old as counts are by default, so that the node can read it in its own region. The reaction includes every write that was acknowledged before the counts' as_of. Send the consistency_token of the caller's latest write: the reaction and the counts then include that write. The token says nothing about other users' writes.

                    This field has an effect only with own_reaction and without max_staleness.
                  in: query
                  name: allowStaleOwnReaction
                  schema:
                    type: boolean
                - $ref: '#/components/parameters/IfNoneMatch'
                - $ref: '#/components/parameters/Timeout'
            responses:
                "200":
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/GetCountsResponse'
                    description: OK
                "304":
                    $ref: '#/components/responses/NotModified'
                "400":
                    $ref: '#/components/responses/InvalidRequest'
                "401":
                    $ref: '#/components/responses/Unauthenticated'
                "403":
                    $ref: '#/components/responses/PermissionDenied'
                "410":
                    $ref: '#/components/responses/VideoDeleted'
                "429":
                    $ref: '#/components/responses/Overloaded'
                "499":
                    $ref: '#/components/responses/Canceled'
                "500":
                    $ref: '#/components/responses/Internal'
                "503":
                    $ref: '#/components/responses/Unavailable'
                "504":
                    $ref: '#/components/responses/DeadlineExceeded'
            security:
                - {}
                - token: []
            tags:
                - ReactionService
    /v1/videos/{videoId}/reactions:
        get:
            description: |-
                ListReactions lists the likes and dislikes of a video. The order is stable but has no meaning. A reaction that does not change during the listing appears on exactly one page.

                A node serves this call only on its --ops-listen address.
            operationId: AdminService_ListReactions
            parameters:
                - description: 'The video''s id: 1 to 255 bytes of UTF-8 without control characters.'
                  in: path
                  name: videoId
                  required: true
                  schema:
                    pattern: ^[^\x00-\x1f\x7f-\x9f]{1,255}$
                    type: string
                - description: 'The maximum number of reactions on the page: 1 to 1,000. The default, 0, means 100.'
                  in: query
                  name: pageSize
                  schema:
                    format: int32
                    maximum: 1000
                    minimum: 0
                    type: integer
                - description: The next_page_token of the previous page, or empty for the first page.
                  in: query
                  name: pageToken
                  schema:
                    type: string
                - $ref: '#/components/parameters/Timeout'
            responses:
                "200":
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/ListReactionsResponse'
                    description: OK
                "400":
                    $ref: '#/components/responses/InvalidRequest'
                "401":
                    $ref: '#/components/responses/Unauthenticated'
                "403":
                    $ref: '#/components/responses/PermissionDenied'
                "499":
                    $ref: '#/components/responses/Canceled'
                "500":
                    $ref: '#/components/responses/Internal'
                "503":
                    $ref: '#/components/responses/Unavailable'
                "504":
                    $ref: '#/components/responses/DeadlineExceeded'
            tags:
                - AdminService
    /v1/videos/{videoId}/state:
        put:
            description: |-
                SetVideoState enables, disables or deletes a video. After the call has succeeded, no node in any region commits a write that the new state forbids. Setting the same state again changes nothing. After UNAVAILABLE with the detail OutcomeUnknown, repeat the call.

                By default, the nodes start to remove a video's reactions seven days after its deletion. ACTIVE restores a deleted video with the reactions that remain.

                A node serves this call only on its --ops-listen address.
            operationId: AdminService_SetVideoState
            parameters:
                - description: 'The video''s id: 1 to 255 bytes of UTF-8 without control characters.'
                  in: path
                  name: videoId
                  required: true
                  schema:
                    pattern: ^[^\x00-\x1f\x7f-\x9f]{1,255}$
                    type: string
                - $ref: '#/components/parameters/Timeout'
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/SetVideoStateRequest'
                required: true
            responses:
                "200":
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/SetVideoStateResponse'
                    description: OK
                "400":
                    $ref: '#/components/responses/InvalidRequest'
                "401":
                    $ref: '#/components/responses/Unauthenticated'
                "403":
                    $ref: '#/components/responses/PermissionDenied'
                "413":
                    $ref: '#/components/responses/TooLarge'
                "415":
                    $ref: '#/components/responses/UnsupportedMediaType'
                "499":
                    $ref: '#/components/responses/Canceled'
                "500":
                    $ref: '#/components/responses/Internal'
                "503":
                    $ref: '#/components/responses/Unavailable'
                "504":
                    $ref: '#/components/responses/DeadlineExceeded'
            tags:
                - AdminService
    /v1/visitors:
        post:
            description: Returns a token for a new visitor, which is a browser without an account. If the request has a visitor's token, the new token keeps that visitor's id.
            operationId: IssueVisitorToken
            responses:
                "200":
                    content:
                        application/json:
                            schema:
                                properties:
                                    token:
                                        description: A bearer token that is valid for a year.
                                        type: string
                                required:
                                    - token
                                type: object
                    description: OK
                "401":
                    $ref: '#/components/responses/Unauthenticated'
                "403":
                    content:
                        application/problem+json:
                            schema:
                                $ref: '#/components/schemas/Problem'
                    description: urn:likewise:problem:permission-denied. The node refuses the request's origin, proxy or token. The member detail names the cause.
                "404":
                    content:
                        application/problem+json:
                            schema:
                                $ref: '#/components/schemas/Problem'
                    description: urn:likewise:problem:not-found. The node runs without --visitors.
                "429":
                    $ref: '#/components/responses/Overloaded'
            security:
                - {}
                - token: []
            tags:
                - ReactionService
    /v1/votes:
        post:
            description: CastVote is equivalent to SetReaction. Its request has the fields content_id and action in place of video_id and reaction.
            operationId: ReactionService_CastVote
            parameters:
                - $ref: '#/components/parameters/IdempotencyKey'
                - $ref: '#/components/parameters/IfMatch'
                - $ref: '#/components/parameters/IfNoneMatchAny'
                - $ref: '#/components/parameters/Timeout'
            requestBody:
                content:
                    application/json:
                        schema:
                            $ref: '#/components/schemas/CastVoteRequest'
                required: true
            responses:
                "200":
                    content:
                        application/json:
                            schema:
                                $ref: '#/components/schemas/CastVoteResponse'
                    description: OK
                    headers:
                        ETag:
                            $ref: '#/components/headers/ETag'
                "400":
                    $ref: '#/components/responses/InvalidRequest'
                "401":
                    $ref: '#/components/responses/Unauthenticated'
                "409":
                    $ref: '#/components/responses/VideoNotActive'
                "410":
                    $ref: '#/components/responses/VideoDeleted'
                "412":
                    $ref: '#/components/responses/VersionMismatch'
                "413":
                    $ref: '#/components/responses/TooLarge'
                "415":
                    $ref: '#/components/responses/UnsupportedMediaType'
                "422":
                    $ref: '#/components/responses/IdempotencyKeyReused'
                "429":
                    $ref: '#/components/responses/Overloaded'
                "499":
                    $ref: '#/components/responses/Canceled'
                "500":
                    $ref: '#/components/responses/Internal'
                "503":
                    $ref: '#/components/responses/Unavailable'
                "504":
                    $ref: '#/components/responses/DeadlineExceeded'
            tags:
                - ReactionService
x-webhooks:
    event:
        post:
            description: The command "likewise relay" posts each event at least once, signed as Standard Webhooks specifies. A Kafka record has the same body.
            operationId: ReceiveEvent
            parameters:
                - description: A repeated delivery has the same id.
                  in: header
                  name: webhook-id
                  required: true
                  schema:
                    type: string
                - description: The time of this attempt in Unix seconds.
                  in: header
                  name: webhook-timestamp
                  required: true
                  schema:
                    type: integer
                - description: One signature for each secret, separated by spaces.
                  in: header
                  name: webhook-signature
                  required: true
                  schema:
                    type: string
            requestBody:
                content:
                    application/json:
                        schema:
                            oneOf:
                                - $ref: '#/components/schemas/ReactionChanged'
                                - $ref: '#/components/schemas/StreamReset'
                required: true
            responses:
                2XX:
                    description: The event is delivered.
                "410":
                    description: The relay stops.
                default:
                    description: The relay repeats the event, or moves it to the dead-letter file. The relay obeys Retry-After, and follows no redirect.
            security: []
            tags:
                - ChangeService
components:
    headers:
        ETag:
            description: The version of the reaction.
            required: true
            schema:
                pattern: ^"[0-9]+"$
                type: string
        RetryAfter:
            description: How long to wait before a retry, in seconds.
            schema:
                pattern: ^[0-9]+$
                type: string
        WWWAuthenticate:
            description: Always "Bearer".
            required: true
            schema:
                type: string
    parameters:
        IdempotencyKey:
            description: Equivalent to the field idempotencyKey. A repeat with this key returns the stored result and writes nothing.
            in: header
            name: Idempotency-Key
            schema:
                pattern: ^[\x21-\x7e]{0,128}$
                type: string
        IfMatch:
            description: Equivalent to the field expectedVersion. Send one ETag. The forms that compressing proxies produce are accepted too.
            example: '"7"'
            in: header
            name: If-Match
            schema:
                pattern: ^(W/)?"[0-9]+(-gzip|-br|-zstd)?"$
                type: string
        IfNoneMatch:
            description: The ETags of responses that the client has stored. If one matches, the status is 304.
            example: '"7"'
            in: header
            name: If-None-Match
            schema:
                type: string
        IfNoneMatchAny:
            description: Requires that the reaction is NONE, like an expectedVersion of 0. Do not combine it with If-Match.
            in: header
            name: If-None-Match
            schema:
                enum:
                    - '*'
                type: string
        Timeout:
            description: The call's deadline in seconds. Unless the operator changes them, the default is 5 and the maximum is 30.
            example: "1.5"
            in: header
            name: X-Server-Timeout
            schema:
                pattern: ^[0-9]+([.][0-9]+)?$
                type: string
    responses:
        Canceled:
            content:
                application/problem+json:
                    schema:
                        $ref: '#/components/schemas/Problem'
            description: urn:likewise:problem:canceled. The client canceled the request.
        CursorExpired:
            content:
                application/problem+json:
                    schema:
                        $ref: '#/components/schemas/Problem'
            description: urn:likewise:problem:cursor-expired. Retention has deleted changes that the reader has not read. The log holds every change from the member oldestTime on.
        CursorRewound:
            content:
                application/problem+json:
                    schema:
                        $ref: '#/components/schemas/Problem'
            description: urn:likewise:problem:cursor-rewound. A restore or failover has lost changes that the reader has seen. The member asOf holds the asOf of the cursor's page.
        DeadlineExceeded:
            content:
                application/problem+json:
                    schema:
                        $ref: '#/components/schemas/Problem'
            description: urn:likewise:problem:deadline-exceeded. The call did not finish before its deadline.
        IdempotencyKeyReused:
            content:
                application/problem+json:
                    schema:
                        $ref: '#/components/schemas/Problem'
            description: urn:likewise:problem:idempotency-key-reused. The key was used with a different reaction or expected version; nothing was changed.
        Internal:
            content:
                application/problem+json:
                    schema:
                        $ref: '#/components/schemas/Problem'
            description: urn:likewise:problem:internal. The node had an unexpected error. The node's log has the cause.
        InvalidRequest:
            content:
                application/problem+json:
                    schema:
                        $ref: '#/components/schemas/Problem'
            description: urn:likewise:problem:invalid-request. The request is invalid. The member violations, if present, names the invalid fields.
        NotModified:
            description: The client's stored response is still current.
            headers:
                ETag:
                    required: true
                    schema:
                        type: string
        Overloaded:
            content:
                application/problem+json:
                    schema:
                        $ref: '#/components/schemas/Problem'
            description: 'urn:likewise:problem:overloaded: the node is overloaded. urn:likewise:problem:limit-exceeded: this client has exceeded a limit. Nothing was changed.'
            headers:
                Retry-After:
                    $ref: '#/components/headers/RetryAfter'
        PermissionDenied:
            content:
                application/problem+json:
                    schema:
                        $ref: '#/components/schemas/Problem'
            description: urn:likewise:problem:permission-denied. The token is valid, but does not permit this call. The member detail names the missing scope or claim.
        TooLarge:
            content:
                application/problem+json:
                    schema:
                        $ref: '#/components/schemas/Problem'
            description: urn:likewise:problem:too-large. The body is larger than 16384 bytes.
        Unauthenticated:
            content:
                application/problem+json:
                    schema:
                        $ref: '#/components/schemas/Problem'
            description: urn:likewise:problem:unauthenticated. The token is missing, invalid or expired.
            headers:
                WWW-Authenticate:
                    $ref: '#/components/headers/WWWAuthenticate'
        Unavailable:
            content:
                application/problem+json:
                    schema:
                        $ref: '#/components/schemas/Problem'
            description: urn:likewise:problem:unavailable (nothing was changed) or urn:likewise:problem:outcome-unknown (repeat with the same idempotency key).
            headers:
                Retry-After:
                    $ref: '#/components/headers/RetryAfter'
        UnsupportedMediaType:
            content:
                application/problem+json:
                    schema:
                        $ref: '#/components/schemas/Problem'
            description: urn:likewise:problem:unsupported-media-type. The body is not application/json, or it has a Content-Encoding other than gzip.
        VersionMismatch:
            content:
                application/problem+json:
                    schema:
                        $ref: '#/components/schemas/Problem'
            description: urn:likewise:problem:version-mismatch. The reaction does not have the expected version; nothing was changed. The members reaction and version hold the current values.
            headers:
                ETag:
                    $ref: '#/components/headers/ETag'
        VideoDeleted:
            content:
                application/problem+json:
                    schema:
                        $ref: '#/components/schemas/Problem'
            description: urn:likewise:problem:video-not-active. The video is deleted; nothing was changed.
        VideoNotActive:
            content:
                application/problem+json:
                    schema:
                        $ref: '#/components/schemas/Problem'
            description: urn:likewise:problem:video-not-active. The video is disabled; nothing was changed.
    schemas:
        BatchGetCountsRequest:
            additionalProperties: false
            description: BatchGetCountsRequest names videos, and optionally how fresh their counts must be.
            properties:
                allowStaleOwnReaction:
                    description: If true, the caller's reactions may be as old as counts are by default. See GetCountsRequest.allow_stale_own_reaction.
                    type: boolean
                consistencyToken:
                    description: If set, the counts include the write that returned this token. See GetCountsRequest.consistency_token.
                    maxLength: 64
                    type: string
                maxStaleness:
                    description: If set, each video's counts include every write that was acknowledged longer ago than this duration. See GetCountsRequest.max_staleness.
                    pattern: ^(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                ownReaction:
                    description: If true, each outcome also has the caller's reaction. See GetCountsRequest.own_reaction.
                    type: boolean
                videoIds:
                    description: 1 to 100 video ids, each in the format of SetReactionRequest.video_id. Duplicates are allowed.
                    items:
                        pattern: ^[^\x00-\x1f\x7f-\x9f]{1,255}$
                        type: string
                    maxItems: 100
                    minItems: 1
                    type: array
            required:
                - videoIds
            type: object
        BatchGetCountsResponse:
            description: BatchGetCountsResponse holds the counts of the requested videos.
            properties:
                dislikeMode:
                    description: How the node treats dislikes. The value is the same for every caller.
                    enum:
                        - DISLIKES_PUBLIC
                        - DISLIKES_HIDDEN
                        - DISLIKES_OFF
                    type: string
                outcomes:
                    description: One outcome for each id, in the order of the request.
                    items:
                        $ref: '#/components/schemas/CountsOutcome'
                    type: array
            type: object
        BatchGetReactionsRequest:
            additionalProperties: false
            description: BatchGetReactionsRequest names videos. The bearer token names the user.
            properties:
                videoIds:
                    description: 1 to 100 video ids, each in the format of SetReactionRequest.video_id. Duplicates are allowed.
                    items:
                        pattern: ^[^\x00-\x1f\x7f-\x9f]{1,255}$
                        type: string
                    maxItems: 100
                    minItems: 1
                    type: array
            required:
                - videoIds
            type: object
        BatchGetReactionsResponse:
            description: BatchGetReactionsResponse holds the caller's reactions to the requested videos.
            properties:
                outcomes:
                    description: One outcome for each id, in the order of the request.
                    items:
                        $ref: '#/components/schemas/ReactionOutcome'
                    type: array
            type: object
        CastVoteRequest:
            additionalProperties: false
            description: CastVoteRequest names an item and the desired reaction.
            properties:
                action:
                    description: 'The desired reaction: "like", "dislike" or "none".'
                    enum:
                        - like
                        - dislike
                        - none
                    type: string
                content_id:
                    description: 'The item''s id, which other calls name video_id: 1 to 255 bytes of UTF-8 without control characters.'
                    pattern: ^[^\x00-\x1f\x7f-\x9f]{1,255}$
                    type: string
                expectedVersion:
                    description: If set, the write succeeds only if the reaction has this version. See SetReactionRequest.expected_version.
                    pattern: ^[0-9]{1,19}$
                    type: string
                idempotencyKey:
                    description: An optional key that makes retries safe. See SetReactionRequest.idempotency_key.
                    pattern: ^[\x21-\x7e]{0,128}$
                    type: string
            required:
                - action
                - content_id
            type: object
        CastVoteResponse:
            description: CastVoteResponse is the result of a write. It has the fields of SetReactionResponse.
            properties:
                changed:
                    description: True if reaction differs from previous_reaction.
                    type: boolean
                committedAt:
                    description: The database's clock, read after the commit. Counts with a later as_of include this write.
                    format: date-time
                    type: string
                consistencyToken:
                    description: Send this token with a later read of counts to get counts that include this write.
                    type: string
                counts:
                    allOf:
                        - $ref: '#/components/schemas/Counts'
                    description: The video's counts after the write. The field is absent if the node could not read them in time.
                countsIncludeChange:
                    description: True if counts is certain to include this write.
                    type: boolean
                previousReaction:
                    description: The reaction before the write.
                    enum:
                        - NONE
                        - LIKE
                        - DISLIKE
                    type: string
                reaction:
                    description: The reaction after the write.
                    enum:
                        - NONE
                        - LIKE
                        - DISLIKE
                    type: string
                version:
                    description: The reaction's version after the write. See SetReactionResponse.version.
                    type: string
            type: object
        Change:
            description: Change is one transition of a user's reaction to a video.
            properties:
                cause:
                    description: Why the reaction changed.
                    enum:
                        - USER
                        - IMPORT
                        - ERASURE
                        - CLEANUP
                        - ADMIN
                    type: string
                id:
                    description: The change's id, such as "7-2-2540b2a7". A repeated delivery has the same id. No change after a restore has the id of a lost change.
                    type: string
                previousReaction:
                    description: The reaction before the change.
                    enum:
                        - NONE
                        - LIKE
                        - DISLIKE
                    type: string
                reaction:
                    description: The reaction after the change.
                    enum:
                        - NONE
                        - LIKE
                        - DISLIKE
                    type: string
                time:
                    description: 'When the change''s transaction began. It is for display: use version to order changes.'
                    format: date-time
                    type: string
                userId:
                    description: The user's id, as in the claim sub of the user's token.
                    type: string
                version:
                    description: The reaction's version after the change. A later change of this video and user has a higher version.
                    type: string
                videoId:
                    description: The video's id.
                    type: string
            type: object
        Counts:
            description: Counts are the totals of all users' current reactions to one video.
            properties:
                asOf:
                    description: The counts include every write that was acknowledged before this time, by the database's clock. They may also include later writes.
                    format: date-time
                    type: string
                disabled:
                    description: True if the video is disabled, and so rejects all writes. The value is as fresh as the counts.
                    type: boolean
                dislikes:
                    description: The number of users whose reaction is DISLIKE. The field is present, also if it is 0, unless the node hides the number from the caller. See DislikeMode.
                    type: string
                likes:
                    description: The number of users whose reaction is LIKE.
                    type: string
                source:
                    description: The database from which the node read the counts at as_of.
                    enum:
                        - FOLLOWER
                        - PRIMARY
                    type: string
            type: object
        CountsOutcome:
            description: CountsOutcome holds either the counts of one video or an error.
            properties:
                counts:
                    $ref: '#/components/schemas/Counts'
                countsMayLackOwnReaction:
                    description: See GetCountsResponse.counts_may_lack_own_reaction.
                    type: boolean
                error:
                    $ref: '#/components/schemas/ItemError'
                ownReaction:
                    allOf:
                        - $ref: '#/components/schemas/ReactionState'
                    description: The caller's reaction. It is present only if the request set own_reaction and the outcome is not an error.
                videoId:
                    description: The id from the request.
                    type: string
            type: object
        DeleteReactionResponse:
            description: DeleteReactionResponse is the result of a write. It has the fields of SetReactionResponse.
            properties:
                changed:
                    description: True if reaction differs from previous_reaction.
                    type: boolean
                committedAt:
                    description: The database's clock, read after the commit. Counts with a later as_of include this write.
                    format: date-time
                    type: string
                consistencyToken:
                    description: Send this token with a later read of counts to get counts that include this write.
                    type: string
                counts:
                    allOf:
                        - $ref: '#/components/schemas/Counts'
                    description: The video's counts after the write. The field is absent if the node could not read them in time.
                countsIncludeChange:
                    description: True if counts is certain to include this write.
                    type: boolean
                previousReaction:
                    description: The reaction before the write.
                    enum:
                        - NONE
                        - LIKE
                        - DISLIKE
                    type: string
                reaction:
                    description: 'The reaction after the write: always NONE.'
                    enum:
                        - NONE
                        - LIKE
                        - DISLIKE
                    type: string
                version:
                    description: The reaction's version after the write. See SetReactionResponse.version.
                    type: string
            type: object
        EraseMeResponse:
            description: EraseMeResponse confirms that the user's reactions are undone.
            properties:
                cutoff:
                    description: When the erasure began. An import omits the user's reactions from before this time.
                    format: date-time
                    type: string
                idRetainedUntil:
                    description: When the user's id expires from the change log and the other tables, unless the user reacts again. Nodes then delete it. It is unset if the node deletes no old rows, so that the id stays.
                    format: date-time
                    type: string
                warning:
                    description: Empty, unless the id stays in the database for more than 30 days. It then says why.
                    type: string
            type: object
        EraseUserResponse:
            description: EraseUserResponse confirms that the user's reactions are undone.
            properties:
                cutoff:
                    description: When the erasure began. An import omits the user's reactions from before this time.
                    format: date-time
                    type: string
                idRetainedUntil:
                    description: When the user's id expires from the change log and the other tables, unless the user reacts again. Nodes then delete it. It is unset if the node deletes no old rows, so that the id stays.
                    format: date-time
                    type: string
                warning:
                    description: Empty, unless the id stays in the database for more than 30 days. It then says why.
                    type: string
            type: object
        ExportMyDataResponse:
            description: ExportMyDataResponse is one page of the caller's data.
            properties:
                nextPageToken:
                    description: The page_token for the next page. It is empty on the last page.
                    type: string
                reactions:
                    description: Up to 1,000 likes and dislikes, newest first. They include reactions to deleted videos.
                    items:
                        $ref: '#/components/schemas/ListedReaction'
                    type: array
            type: object
        GetCountsResponse:
            description: GetCountsResponse holds the counts of one video.
            properties:
                counts:
                    $ref: '#/components/schemas/Counts'
                countsMayLackOwnReaction:
                    description: True if the counts may lack own_reaction, and may include an earlier reaction of the caller instead; otherwise absent. That happens while asynchronous counting is far behind. A request with max_staleness then fails with UNAVAILABLE. So does a request with consistency_token, unless it sets allow_stale_own_reaction.
                    type: boolean
                ownReaction:
                    allOf:
                        - $ref: '#/components/schemas/ReactionState'
                    description: The caller's reaction. It is present only if the request set own_reaction.
            type: object
        GetReactionResponse:
            description: GetReactionResponse is the caller's reaction to a video.
            properties:
                reaction:
                    description: The reaction. It is NONE if the user has never reacted, or has undone the reaction.
                    enum:
                        - NONE
                        - LIKE
                        - DISLIKE
                    type: string
                version:
                    description: The reaction's version. It is 0 if the user has never reacted, and by default also from 24 hours after an undo.
                    type: string
            type: object
        GoogleProtobufAny:
            additionalProperties: true
            description: Contains an arbitrary serialized message along with a @type that describes the type of the serialized message.
            properties:
                '@type':
                    description: The type of the serialized message.
                    type: string
            type: object
        ItemError:
            description: ItemError is the error of one item in a batch. A separate call for that item would have failed with the same error.
            properties:
                code:
                    description: The error code in lower case, such as "unavailable" or "not_found".
                    type: string
                details:
                    description: Typed details, such as RetryAfter or VideoNotActive.
                    items:
                        $ref: '#/components/schemas/GoogleProtobufAny'
                    type: array
                message:
                    description: A description for developers. The text may change.
                    type: string
            type: object
        ListChangesResponse:
            description: ListChangesResponse is one page of the change log.
            properties:
                asOf:
                    description: The time up to which the reader has caught up. From its starting position in the log, the reader has now received every change whose write was acknowledged before this time. The time advances even if the page has no changes.
                    format: date-time
                    type: string
                changes:
                    description: The changes of one video and user are in order. Other changes have no order.
                    items:
                        $ref: '#/components/schemas/Change'
                    type: array
                cursor:
                    description: 'The position after this page: an opaque string of up to 5,000 URL-safe characters.'
                    type: string
                more:
                    description: True if more changes are waiting. Otherwise the reader should sleep, for example for 500 ms.
                    type: boolean
            type: object
        ListMyReactionsResponse:
            description: ListMyReactionsResponse is one page of the caller's reactions.
            properties:
                nextPageToken:
                    description: The page_token for the next page. It is empty on the last page.
                    type: string
                reactions:
                    items:
                        $ref: '#/components/schemas/ListedReaction'
                    type: array
            type: object
        ListReactionsResponse:
            description: ListReactionsResponse is one page of a video's reactions.
            properties:
                nextPageToken:
                    description: The page_token for the next page. It is empty on the last page.
                    type: string
                reactions:
                    items:
                        $ref: '#/components/schemas/ListedReaction'
                    type: array
            type: object
        ListedReaction:
            description: ListedReaction is a stored like or dislike.
            properties:
                counts:
                    allOf:
                        - $ref: '#/components/schemas/Counts'
                    description: The video's counts, if the request set with_counts. The field is absent if the video is deleted, or if the node could not read the counts.
                reaction:
                    description: LIKE or DISLIKE. Lists omit undone reactions.
                    enum:
                        - NONE
                        - LIKE
                        - DISLIKE
                    type: string
                updatedAt:
                    description: The time of the last change. For an imported reaction, it is the created_at of the import file.
                    format: date-time
                    type: string
                userId:
                    description: The user's id, as in the user's token.
                    type: string
                version:
                    description: The reaction's version. See SetReactionResponse.version.
                    type: string
                videoId:
                    type: string
            type: object
        Problem:
            additionalProperties: false
            description: An error, in the format of RFC 9457.
            properties:
                asOf:
                    description: 'For cursor-rewound: the startTime with which a reader without a copy can continue.'
                    format: date-time
                    type: string
                code:
                    description: The equivalent RPC error code, such as failed_precondition.
                    pattern: ^[a-z_]+$
                    type: string
                detail:
                    description: An explanation for developers. The text may change.
                    type: string
                limit:
                    description: 'For limit-exceeded: the name of the limit.'
                    type: string
                oldestTime:
                    description: 'For cursor-expired: the earliest startTime that the log can serve.'
                    format: date-time
                    type: string
                reaction:
                    description: 'For version-mismatch: the current reaction.'
                    enum:
                        - NONE
                        - LIKE
                        - DISLIKE
                    type: string
                requestId:
                    description: The id of the request in the log of the node. If tracing is on, it is the trace id.
                    type: string
                state:
                    description: 'For video-not-active: the state of the video.'
                    enum:
                        - ACTIVE
                        - DISABLED
                        - DELETED
                    type: string
                status:
                    description: The HTTP status.
                    type: integer
                title:
                    description: A short summary of the kind of error.
                    type: string
                type:
                    description: The kind of error. Programs should branch on this member.
                    pattern: ^urn:likewise:problem:[a-z-]+$
                    type: string
                version:
                    description: 'For version-mismatch: the current version.'
                    pattern: ^[0-9]+$
                    type: string
                violations:
                    description: 'For invalid-request: the invalid fields.'
                    items:
                        additionalProperties: false
                        properties:
                            field:
                                type: string
                            message:
                                type: string
                        required:
                            - field
                            - message
                        type: object
                    type: array
            required:
                - type
                - title
                - status
                - detail
                - code
            type: object
        ReactionChanged:
            description: A relay's event for one change.
            properties:
                data:
                    $ref: '#/components/schemas/Change'
                timestamp:
                    format: date-time
                    type: string
                type:
                    enum:
                        - reaction.changed
                    type: string
            required:
                - type
                - timestamp
                - data
            type: object
        ReactionOutcome:
            description: ReactionOutcome holds either the caller's reaction to one video or an error.
            properties:
                error:
                    $ref: '#/components/schemas/ItemError'
                state:
                    $ref: '#/components/schemas/ReactionState'
                videoId:
                    description: The id from the request.
                    type: string
            type: object
        ReactionState:
            description: ReactionState is a user's reaction to a video, with its version.
            properties:
                reaction:
                    description: The reaction. It is NONE if the user has never reacted, or has undone the reaction.
                    enum:
                        - NONE
                        - LIKE
                        - DISLIKE
                    type: string
                version:
                    description: The reaction's version. It is 0 if the user has never reacted, and by default also from 24 hours after an undo.
                    type: string
            type: object
        SetReactionRequest:
            additionalProperties: false
            description: SetReactionRequest names a video and the desired reaction.
            properties:
                expectedVersion:
                    description: If set, the write succeeds only if the reaction has this version. The value 0 requires that the reaction is NONE, at any version. A mismatch fails with FAILED_PRECONDITION and the detail VersionMismatch.
                    pattern: ^[0-9]{1,19}$
                    type: string
                idempotencyKey:
                    description: |-
                        An optional key that makes retries safe: up to 128 printable ASCII characters, without spaces. A repeat by the same user for the same video returns the stored result and writes nothing. By default, a key is kept for 24 hours. Without a key, a late retry can overwrite a newer write.

                        The header Idempotency-Key is equivalent. If a request has both, they must be equal.
                    pattern: ^[\x21-\x7e]{0,128}$
                    type: string
                reaction:
                    description: 'The desired reaction: LIKE, DISLIKE or NONE.'
                    enum:
                        - NONE
                        - LIKE
                        - DISLIKE
                    type: string
            required:
                - reaction
            type: object
        SetReactionResponse:
            description: SetReactionResponse is the result of a write.
            properties:
                changed:
                    description: True if reaction differs from previous_reaction.
                    type: boolean
                committedAt:
                    description: The database's clock, read after the commit. Counts with a later as_of include this write.
                    format: date-time
                    type: string
                consistencyToken:
                    description: An opaque token. Send it with a later read of counts, at any node, to get counts that include this write.
                    type: string
                counts:
                    allOf:
                        - $ref: '#/components/schemas/Counts'
                    description: The video's counts, which include the caller's reaction. The field is absent if the node could not read such counts in time. The write has succeeded in either case.
                countsIncludeChange:
                    description: True if counts is certain to include this write. It is true whenever counts is present.
                    type: boolean
                previousReaction:
                    description: The reaction before the write.
                    enum:
                        - NONE
                        - LIKE
                        - DISLIKE
                    type: string
                reaction:
                    description: The reaction after the write.
                    enum:
                        - NONE
                        - LIKE
                        - DISLIKE
                    type: string
                version:
                    description: |-
                        The reaction's version after the write, for use as expected_version in a later write. Each change adds one. The first version is not 1, but a large number that exceeds every version that this user's reaction to this video has had before.

                        An undone reaction (NONE) is deleted after 24 hours by default, and its version then becomes 0. To require that the reaction is still NONE, send expected_version 0, which matches both before and after the deletion.
                    type: string
            type: object
        SetVideoStateRequest:
            additionalProperties: false
            description: SetVideoStateRequest names a video and its desired state.
            properties:
                state:
                    description: 'The desired state: ACTIVE, DISABLED or DELETED.'
                    enum:
                        - ACTIVE
                        - DISABLED
                        - DELETED
                    type: string
            required:
                - state
            type: object
        SetVideoStateResponse:
            description: SetVideoStateResponse is the result of setting a video's state.
            properties:
                changed:
                    description: True if state differs from previous_state.
                    type: boolean
                generation:
                    description: The number of changes of the video's state so far. It is 0 if the state has never changed.
                    type: string
                previousState:
                    description: The state before the call.
                    enum:
                        - ACTIVE
                        - DISABLED
                        - DELETED
                    type: string
                state:
                    description: The state after the call.
                    enum:
                        - ACTIVE
                        - DISABLED
                        - DELETED
                    type: string
            type: object
        StreamReset:
            description: A relay's event for a gap, after a restore or an expired cursor. A consumer with a copy of the reactions must build the copy again.
            properties:
                data:
                    properties:
                        asOf:
                            description: The time up to which the relay had read the log.
                            format: date-time
                            type: string
                    required:
                        - asOf
                    type: object
                timestamp:
                    format: date-time
                    type: string
                type:
                    enum:
                        - stream.reset
                    type: string
            required:
                - type
                - timestamp
                - data
            type: object
    securitySchemes:
        token:
            bearerFormat: JWT
            scheme: bearer
            type: http

