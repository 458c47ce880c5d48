# Generated from the .proto files by make generate. Do not edit.
openapi: 3.0.3
info:
    description: |-
        Likes and dislikes as states, one per (video, user), and counts that say how
        old they are.

        The user is the one whom the bearer token names, and is never in a body or a
        query. Numbers of 64 bits are strings, as in protobuf's JSON. A request with a
        field or parameter that is not in this document is refused. Errors are problem
        details (RFC 9457), whose type says what happened.

        The same calls are at /likewise.v1.ReactionService/ and
        /likewise.v1.AdminService/ for Connect, gRPC and gRPC-Web.
    title: Likewise
    version: v1
servers:
    - url: /
security:
    - token: []
tags:
    - description: Takes reactions and answers counts.
      name: ReactionService
    - description: For operators. A node serves it only on its --ops-listen address.
      name: AdminService
paths:
    /v1/me:
        delete:
            description: EraseMe removes the caller's reactions, and then the caller's id, from the database. It returns when the request is stored. The nodes finish it in the background.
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
            description: ExportMyData returns the caller's id and current reactions, in pages of 1,000.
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
            description: ListMyReactions lists the caller's likes and dislikes, newest first. A reaction that does not change meanwhile appears on exactly one page.
            operationId: ReactionService_ListMyReactions
            parameters:
                - description: 0 means 100.
                  in: query
                  name: pageSize
                  required: true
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
                - description: Also return each video's counts, as GetCounts does.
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
            description: BatchGetCounts reads the counts of up to 100 videos, each as GetCounts does. HTTP caches can serve its GET form. Sort the ids, so that a page has one URL.
            operationId: ReactionService_BatchGetCountsByQuery
            parameters:
                - description: 1 to 100 ids, each as in SetReactionRequest. One may occur more than once.
                  in: query
                  name: videoIds
                  required: true
                  schema:
                    items:
                        pattern: ^[A-Za-z0-9._~:@+=,|-]{1,128}$
                        type: string
                    maxItems: 100
                    minItems: 1
                    type: array
                - description: As in GetCountsRequest, for each.
                  in: query
                  name: maxStaleness
                  schema:
                    pattern: ^(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                - description: As in GetCountsRequest, for each.
                  in: query
                  name: consistencyToken
                  schema:
                    maxLength: 64
                    type: string
                - description: As in GetCountsRequest, for each.
                  in: query
                  name: ownReaction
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
            description: BatchGetCounts reads the counts of up to 100 videos, each as GetCounts does. HTTP caches can serve its GET form. Sort the ids, so that a page has one URL.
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
            description: BatchGetReactions reads the caller's own reactions to up to 100 videos, each as GetReaction does.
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
            description: EraseUser is EraseMe for any user. A node serves this call only on its --ops-listen address.
            operationId: AdminService_EraseUser
            parameters:
                - description: 'The id as in the user''s token: 1 to 255 bytes.'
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
            description: DeleteReaction is SetReaction with NONE, for callers who think in HTTP.
            operationId: ReactionService_DeleteReaction
            parameters:
                - description: As in SetReactionRequest.
                  in: path
                  name: videoId
                  required: true
                  schema:
                    pattern: ^[A-Za-z0-9._~:@+=,|-]{1,128}$
                    type: string
                - description: As in SetReactionRequest.
                  in: query
                  name: idempotencyKey
                  schema:
                    pattern: ^[\x21-\x7e]{0,128}$
                    type: string
                - description: As in SetReactionRequest.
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
            description: GetReaction reads the caller's own reaction to a video. It is never older than the caller's last acknowledged SetReaction, from any region.
            operationId: ReactionService_GetReaction
            parameters:
                - description: As in SetReactionRequest.
                  in: path
                  name: videoId
                  required: true
                  schema:
                    pattern: ^[A-Za-z0-9._~:@+=,|-]{1,128}$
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
                SetReaction brings the caller's reaction to a video to the given state. Repeating it changes nothing.

                Over HTTP, If-Match: "7" says the same as expected_version 7, and If-None-Match: * the same as 0. The answer's ETag is the version.
            operationId: ReactionService_SetReaction
            parameters:
                - description: 'What is reacted to: 1 to 128 of A-Z a-z 0-9 - . _ ~ : @ + = , |'
                  in: path
                  name: videoId
                  required: true
                  schema:
                    pattern: ^[A-Za-z0-9._~:@+=,|-]{1,128}$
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
            description: GetCounts reads how many users like and dislike a video, and how old that answer is.
            operationId: ReactionService_GetCounts
            parameters:
                - description: As in SetReactionRequest.
                  in: path
                  name: videoId
                  required: true
                  schema:
                    pattern: ^[A-Za-z0-9._~:@+=,|-]{1,128}$
                    type: string
                - description: If set, the greatest age of the answer. An answer that cannot be had so young is refused as unavailable.
                  in: query
                  name: maxStaleness
                  schema:
                    pattern: ^(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                - description: If set, the token of an earlier write that the answer must include.
                  in: query
                  name: consistencyToken
                  schema:
                    maxLength: 64
                    type: string
                - description: Also read the caller's reaction. The counts then include that reaction. The call needs a user's token, and HTTP caches do not store the reply.
                  in: query
                  name: ownReaction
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
            description: ListReactions lists the users who like or dislike a video, in a fixed order without meaning. A reaction that does not change meanwhile appears on exactly one page. A node serves this call only on its --ops-listen address.
            operationId: AdminService_ListReactions
            parameters:
                - description: As in SetReactionRequest.
                  in: path
                  name: videoId
                  required: true
                  schema:
                    pattern: ^[A-Za-z0-9._~:@+=,|-]{1,128}$
                    type: string
                - description: 0 means 100.
                  in: query
                  name: pageSize
                  required: true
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
            description: SetVideoState decides whether a video takes reactions. Once it has answered, no reaction is taken that the new state forbids, at any node of any region. Repeating it changes nothing. A video that was deleted is restored by ACTIVE, with the reactions that it had, for as long as they were not cleaned up. A node serves this call only on its --ops-listen address.
            operationId: AdminService_SetVideoState
            parameters:
                - description: As in SetReactionRequest.
                  in: path
                  name: videoId
                  required: true
                  schema:
                    pattern: ^[A-Za-z0-9._~:@+=,|-]{1,128}$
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
    /v1/votes:
        post:
            description: CastVote is SetReaction in the words of a vote on any content.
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
components:
    headers:
        ETag:
            description: The version of the reaction.
            required: true
            schema:
                pattern: ^"[0-9]+"$
                type: string
        RetryAfter:
            description: When to come back, in seconds.
            schema:
                pattern: ^[0-9]+$
                type: string
        WWWAuthenticate:
            description: Bearer.
            required: true
            schema:
                type: string
    parameters:
        IdempotencyKey:
            description: Says the same as idempotencyKey. A repeated key has one effect, and the same answer.
            in: header
            name: Idempotency-Key
            schema:
                pattern: ^[\x21-\x7e]{0,128}$
                type: string
        IfMatch:
            description: One ETag, also in the form that a compressing proxy gives it. Says the same as expectedVersion.
            example: '"7"'
            in: header
            name: If-Match
            schema:
                pattern: ^(W/)?"[0-9]+(-gzip|-br|-zstd)?"$
                type: string
        IfNoneMatch:
            description: ETags of the responses that the client has stored; a match is answered with 304.
            example: '"7"'
            in: header
            name: If-None-Match
            schema:
                type: string
        IfNoneMatchAny:
            description: There is no reaction yet. Says the same as an expectedVersion of 0. Not together with If-Match.
            in: header
            name: If-None-Match
            schema:
                enum:
                    - '*'
                type: string
        Timeout:
            description: How long the caller waits, in seconds.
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
            description: urn:likewise:problem:canceled. The caller went away.
        DeadlineExceeded:
            content:
                application/problem+json:
                    schema:
                        $ref: '#/components/schemas/Problem'
            description: urn:likewise:problem:deadline-exceeded. There was not enough time.
        IdempotencyKeyReused:
            content:
                application/problem+json:
                    schema:
                        $ref: '#/components/schemas/Problem'
            description: urn:likewise:problem:idempotency-key-reused. The key was used with another reaction or condition; nothing was changed.
        Internal:
            content:
                application/problem+json:
                    schema:
                        $ref: '#/components/schemas/Problem'
            description: urn:likewise:problem:internal. Something went wrong here.
        InvalidRequest:
            content:
                application/problem+json:
                    schema:
                        $ref: '#/components/schemas/Problem'
            description: urn:likewise:problem:invalid-request. The request breaks a rule; violations name the fields.
        NotModified:
            description: The caller has it already.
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
            description: 'urn:likewise:problem:overloaded: the node has too much to do. urn:likewise:problem:limit-exceeded: this client has exceeded a limit. Nothing was changed.'
            headers:
                Retry-After:
                    $ref: '#/components/headers/RetryAfter'
        PermissionDenied:
            content:
                application/problem+json:
                    schema:
                        $ref: '#/components/schemas/Problem'
            description: urn:likewise:problem:permission-denied. The token is good, and lacks a scope that the detail names.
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
            description: urn:likewise:problem:unauthenticated. There is no token, or it is not good.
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
            description: urn:likewise:problem:unsupported-media-type. The body is not application/json, or its encoding is neither gzip nor none.
        VersionMismatch:
            content:
                application/problem+json:
                    schema:
                        $ref: '#/components/schemas/Problem'
            description: urn:likewise:problem:version-mismatch. The reaction has another version, which is in the members reaction and version; nothing was changed.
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
            description: BatchGetCountsRequest names videos, and how old the answers may be.
            properties:
                consistencyToken:
                    description: As in GetCountsRequest, for each.
                    maxLength: 64
                    type: string
                maxStaleness:
                    description: As in GetCountsRequest, for each.
                    pattern: ^(?:0|[1-9][0-9]{0,11})(?:\.[0-9]{1,9})?s$
                    type: string
                ownReaction:
                    description: As in GetCountsRequest, for each.
                    type: boolean
                videoIds:
                    description: 1 to 100 ids, each as in SetReactionRequest. One may occur more than once.
                    items:
                        pattern: ^[A-Za-z0-9._~:@+=,|-]{1,128}$
                        type: string
                    maxItems: 100
                    minItems: 1
                    type: array
            required:
                - videoIds
            type: object
        BatchGetCountsResponse:
            description: BatchGetCountsResponse holds one outcome for each id, in the order of the request.
            properties:
                outcomes:
                    items:
                        $ref: '#/components/schemas/CountsOutcome'
                    type: array
            type: object
        BatchGetReactionsRequest:
            additionalProperties: false
            description: BatchGetReactionsRequest names videos; the user is the caller.
            properties:
                videoIds:
                    description: 1 to 100 ids, each as in SetReactionRequest. One may occur more than once.
                    items:
                        pattern: ^[A-Za-z0-9._~:@+=,|-]{1,128}$
                        type: string
                    maxItems: 100
                    minItems: 1
                    type: array
            required:
                - videoIds
            type: object
        BatchGetReactionsResponse:
            description: BatchGetReactionsResponse holds one outcome for each id, in the order of the request.
            properties:
                outcomes:
                    items:
                        $ref: '#/components/schemas/ReactionOutcome'
                    type: array
            type: object
        CastVoteRequest:
            additionalProperties: false
            description: CastVoteRequest asks for a state.
            properties:
                action:
                    description: 'The state to reach: like, dislike or none.'
                    enum:
                        - like
                        - dislike
                        - none
                    type: string
                content_id:
                    description: 'What is voted on: the same as a video_id.'
                    pattern: ^[A-Za-z0-9._~:@+=,|-]{1,128}$
                    type: string
                expectedVersion:
                    description: As in SetReactionRequest.
                    pattern: ^[0-9]{1,19}$
                    type: string
                idempotencyKey:
                    description: As in SetReactionRequest.
                    pattern: ^[\x21-\x7e]{0,128}$
                    type: string
            required:
                - action
                - content_id
            type: object
        CastVoteResponse:
            description: CastVoteResponse is the state after the write.
            properties:
                changed:
                    type: boolean
                committedAt:
                    description: As in SetReactionResponse.
                    format: date-time
                    type: string
                consistencyToken:
                    type: string
                counts:
                    $ref: '#/components/schemas/Counts'
                countsIncludeChange:
                    type: boolean
                previousReaction:
                    enum:
                        - NONE
                        - LIKE
                        - DISLIKE
                    type: string
                reaction:
                    description: As in SetReactionResponse.
                    enum:
                        - NONE
                        - LIKE
                        - DISLIKE
                    type: string
                version:
                    type: string
            type: object
        Counts:
            description: Counts are derived from the reactions of all users.
            properties:
                asOf:
                    description: Every write acknowledged before this time is in. It is a time of the database's clock.
                    format: date-time
                    type: string
                dislikes:
                    type: string
                likes:
                    type: string
                source:
                    description: The side whose answer as_of is of. Counts may hold newer writes that this node has seen.
                    enum:
                        - FOLLOWER
                        - WRITER
                    type: string
            type: object
        CountsOutcome:
            description: CountsOutcome is the counts of one video, or why they could not be had.
            properties:
                counts:
                    $ref: '#/components/schemas/Counts'
                error:
                    $ref: '#/components/schemas/ItemError'
                ownReaction:
                    allOf:
                        - $ref: '#/components/schemas/ReactionState'
                    description: The caller's reaction, if the request asked for it.
                videoId:
                    type: string
            type: object
        DeleteReactionResponse:
            description: DeleteReactionResponse is the state after the write.
            properties:
                changed:
                    type: boolean
                committedAt:
                    description: As in SetReactionResponse.
                    format: date-time
                    type: string
                consistencyToken:
                    type: string
                counts:
                    $ref: '#/components/schemas/Counts'
                countsIncludeChange:
                    type: boolean
                previousReaction:
                    enum:
                        - NONE
                        - LIKE
                        - DISLIKE
                    type: string
                reaction:
                    description: As in SetReactionResponse.
                    enum:
                        - NONE
                        - LIKE
                        - DISLIKE
                    type: string
                version:
                    type: string
            type: object
        EraseMeResponse:
            description: EraseMeResponse confirms that the erasure is stored.
            properties:
                cutoff:
                    description: Reactions from before this time are erased. A reaction that changes later stays.
                    format: date-time
                    type: string
            type: object
        EraseUserResponse:
            description: EraseUserResponse confirms that the erasure is stored.
            properties:
                cutoff:
                    description: As in EraseMeResponse.
                    format: date-time
                    type: string
            type: object
        ExportMyDataResponse:
            description: ExportMyDataResponse is one page of the caller's data.
            properties:
                nextPageToken:
                    description: Empty on the last page.
                    type: string
                reactions:
                    items:
                        $ref: '#/components/schemas/ListedReaction'
                    type: array
            type: object
        GetCountsResponse:
            description: GetCountsResponse holds the counts.
            properties:
                counts:
                    $ref: '#/components/schemas/Counts'
                ownReaction:
                    allOf:
                        - $ref: '#/components/schemas/ReactionState'
                    description: The caller's reaction, if the request asked for it.
            type: object
        GetReactionResponse:
            description: GetReactionResponse is the caller's reaction.
            properties:
                reaction:
                    description: NONE if there is none.
                    enum:
                        - NONE
                        - LIKE
                        - DISLIKE
                    type: string
                version:
                    description: 0 if there is no reaction and no memory of one.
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
            description: 'ItemError is why one item of a batch failed: what the call for it alone would have been answered.'
            properties:
                code:
                    description: The name of the code, such as unavailable.
                    type: string
                details:
                    items:
                        $ref: '#/components/schemas/GoogleProtobufAny'
                    type: array
                message:
                    description: A fixed sentence.
                    type: string
            type: object
        ListMyReactionsResponse:
            description: ListMyReactionsResponse is one page of the caller's reactions.
            properties:
                nextPageToken:
                    description: Empty on the last page.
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
                    description: Empty on the last page.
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
                    description: Absent unless requested. Also absent if the video is deleted, or its counts cannot be read.
                reaction:
                    enum:
                        - NONE
                        - LIKE
                        - DISLIKE
                    type: string
                updatedAt:
                    description: The time of the last change, or the created_at of an imported reaction.
                    format: date-time
                    type: string
                userId:
                    type: string
                version:
                    type: string
                videoId:
                    type: string
            type: object
        Problem:
            additionalProperties: false
            description: A problem detail of RFC 9457.
            properties:
                code:
                    description: The code over RPC, such as failed_precondition.
                    pattern: ^[a-z_]+$
                    type: string
                detail:
                    description: What to do about it.
                    type: string
                limit:
                    description: 'Of limit-exceeded: the name of the limit.'
                    type: string
                reaction:
                    description: 'Of version-mismatch: what the reaction is.'
                    enum:
                        - NONE
                        - LIKE
                        - DISLIKE
                    type: string
                state:
                    description: 'Of video-not-active: the state of the video.'
                    enum:
                        - ACTIVE
                        - DISABLED
                        - DELETED
                    type: string
                status:
                    description: The HTTP status.
                    type: integer
                title:
                    description: The same in words.
                    type: string
                type:
                    description: What happened.
                    pattern: ^urn:likewise:problem:[a-z-]+$
                    type: string
                version:
                    description: 'Of version-mismatch: which version it has.'
                    pattern: ^[0-9]+$
                    type: string
                violations:
                    description: 'Of invalid-request: the fields that break a rule.'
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
        ReactionOutcome:
            description: ReactionOutcome is the caller's reaction to one video, or why it could not be read.
            properties:
                error:
                    $ref: '#/components/schemas/ItemError'
                state:
                    $ref: '#/components/schemas/ReactionState'
                videoId:
                    type: string
            type: object
        ReactionState:
            description: ReactionState is one reaction and its version, as in GetReactionResponse.
            properties:
                reaction:
                    enum:
                        - NONE
                        - LIKE
                        - DISLIKE
                    type: string
                version:
                    type: string
            type: object
        SetReactionRequest:
            additionalProperties: false
            description: SetReactionRequest asks for a state.
            properties:
                expectedVersion:
                    description: If set, the write happens only if the reaction has this version; 0 means that the reaction is NONE.
                    pattern: ^[0-9]{1,19}$
                    type: string
                idempotencyKey:
                    description: Names this request, so that it can be repeated safely after an unknown outcome. Its scope is one user and one video; it is kept for 24 hours. The header Idempotency-Key says the same.
                    pattern: ^[\x21-\x7e]{0,128}$
                    type: string
                reaction:
                    description: 'The state to reach: LIKE, DISLIKE or NONE.'
                    enum:
                        - NONE
                        - LIKE
                        - DISLIKE
                    type: string
            required:
                - reaction
            type: object
        SetReactionResponse:
            description: SetReactionResponse is the state after the write.
            properties:
                changed:
                    description: Whether this write changed anything.
                    type: boolean
                committedAt:
                    description: A time of the database after the commit. Counts with a later as_of include this write.
                    format: date-time
                    type: string
                consistencyToken:
                    description: 'Proves this write to later reads: see GetCountsRequest.consistency_token.'
                    type: string
                counts:
                    allOf:
                        - $ref: '#/components/schemas/Counts'
                    description: The video's counts, which include the caller's reaction. Absent if the node could not read them in time.
                countsIncludeChange:
                    description: Whether counts surely include this write.
                    type: boolean
                previousReaction:
                    description: The reaction before.
                    enum:
                        - NONE
                        - LIKE
                        - DISLIKE
                    type: string
                reaction:
                    description: The reaction now.
                    enum:
                        - NONE
                        - LIKE
                        - DISLIKE
                    type: string
                version:
                    description: Its version. The first is a number above all that this reaction ever had; from then on it goes up by one at every change. 24 hours after an undo, the version reads as 0 again. So to expect NONE, send the expected version 0.
                    type: string
            type: object
        SetVideoStateRequest:
            additionalProperties: false
            description: SetVideoStateRequest asks for a state of a video.
            properties:
                state:
                    description: 'The state to reach: ACTIVE, DISABLED or DELETED.'
                    enum:
                        - ACTIVE
                        - DISABLED
                        - DELETED
                    type: string
            required:
                - state
            type: object
        SetVideoStateResponse:
            description: SetVideoStateResponse is the state after the write.
            properties:
                changed:
                    description: Whether this write changed anything.
                    type: boolean
                generation:
                    description: Goes up by one at every change of the video's state; 0 if there never was one.
                    type: string
                previousState:
                    enum:
                        - ACTIVE
                        - DISABLED
                        - DELETED
                    type: string
                state:
                    enum:
                        - ACTIVE
                        - DISABLED
                        - DELETED
                    type: string
            type: object
    securitySchemes:
        token:
            bearerFormat: JWT
            scheme: bearer
            type: http

