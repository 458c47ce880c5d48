# What the .proto files do not say of REST, because it is the same for every
# call. The generator adds it to what it reads from them.
openapi: 3.0.3
info:
  title: Likewise
  version: v1
  description: |-
    Likes and dislikes as states, one per (video, user), and counts that say how
    old they are.

    The user is the one whom the bearer token names, and is never in a body or a
    query. Numbers of 64 bits are strings, as in protobuf's JSON. A request with a
    field or parameter that is not in this document is refused. Errors are problem
    details (RFC 9457), whose type says what happened.

    The same calls are at /likewise.v1.ReactionService/ and
    /likewise.v1.AdminService/ for Connect, gRPC and gRPC-Web.
servers:
  - url: /
security:
  - token: []
tags:
  - name: ReactionService
    description: Takes reactions and answers counts.
  - name: AdminService
    description: For operators. A node serves it only on its --ops-listen address.
paths: {}
components:
  securitySchemes:
    token:
      type: http
      scheme: bearer
      bearerFormat: JWT
  parameters:
    IdempotencyKey:
      name: Idempotency-Key
      in: header
      description: Says the same as idempotencyKey. A repeated key has one effect, and the same answer.
      schema: {type: string, pattern: '^[\x21-\x7e]{0,128}$'}
    IfMatch:
      name: If-Match
      in: header
      description: One ETag, also in the form that a compressing proxy gives it. Says the same as expectedVersion.
      schema: {type: string, pattern: '^(W/)?"[0-9]+(-gzip|-br|-zstd)?"$'}
      example: '"7"'
    IfNoneMatchAny:
      name: If-None-Match
      in: header
      description: There is no reaction yet. Says the same as an expectedVersion of 0. Not together with If-Match.
      schema: {type: string, enum: ['*']}
    IfNoneMatch:
      name: If-None-Match
      in: header
      description: ETags of the responses that the client has stored; a match is answered with 304.
      schema: {type: string}
      example: '"7"'
    Timeout:
      name: X-Server-Timeout
      in: header
      description: How long the caller waits, in seconds.
      schema: {type: string, pattern: '^[0-9]+([.][0-9]+)?$'}
      example: '1.5'
  headers:
    ETag:
      description: The version of the reaction.
      required: true
      schema: {type: string, pattern: '^"[0-9]+"$'}
    RetryAfter:
      description: When to come back, in seconds.
      schema: {type: string, pattern: '^[0-9]+$'}
    WWWAuthenticate:
      description: Bearer.
      required: true
      schema: {type: string}
  responses:
    NotModified:
      description: The caller has it already.
      headers:
        ETag: {required: true, schema: {type: string}}
    InvalidRequest:
      description: "urn:likewise:problem:invalid-request. The request breaks a rule; violations name the fields."
      content: &problem
        application/problem+json:
          schema: {$ref: '#/components/schemas/Problem'}
    Unauthenticated:
      description: "urn:likewise:problem:unauthenticated. There is no token, or it is not good."
      headers:
        WWW-Authenticate: {$ref: '#/components/headers/WWWAuthenticate'}
      content: *problem
    PermissionDenied:
      description: "urn:likewise:problem:permission-denied. The token is good, and lacks a scope that the detail names."
      content: *problem
    VideoNotActive:
      description: "urn:likewise:problem:video-not-active. The video is disabled; nothing was changed."
      content: *problem
    VideoDeleted:
      description: "urn:likewise:problem:video-not-active. The video is deleted; nothing was changed."
      content: *problem
    VersionMismatch:
      description: "urn:likewise:problem:version-mismatch. The reaction has another version, which is in the members reaction and version; nothing was changed."
      headers:
        ETag: {$ref: '#/components/headers/ETag'}
      content: *problem
    TooLarge:
      description: "urn:likewise:problem:too-large. The body is larger than 16384 bytes."
      content: *problem
    UnsupportedMediaType:
      description: "urn:likewise:problem:unsupported-media-type. The body is not application/json, or its encoding is neither gzip nor none."
      content: *problem
    IdempotencyKeyReused:
      description: "urn:likewise:problem:idempotency-key-reused. The key was used with another reaction or condition; nothing was changed."
      content: *problem
    Overloaded:
      description: "urn:likewise:problem:overloaded: the node has too much to do. urn:likewise:problem:limit-exceeded: this client has exceeded a limit. Nothing was changed."
      headers:
        Retry-After: {$ref: '#/components/headers/RetryAfter'}
      content: *problem
    Canceled:
      description: "urn:likewise:problem:canceled. The caller went away."
      content: *problem
    Internal:
      description: "urn:likewise:problem:internal. Something went wrong here."
      content: *problem
    Unavailable:
      description: "urn:likewise:problem:unavailable (nothing was changed) or urn:likewise:problem:outcome-unknown (repeat with the same idempotency key)."
      headers:
        Retry-After: {$ref: '#/components/headers/RetryAfter'}
      content: *problem
    DeadlineExceeded:
      description: "urn:likewise:problem:deadline-exceeded. There was not enough time."
      content: *problem
  schemas:
    Problem:
      description: A problem detail of RFC 9457.
      type: object
      required: [type, title, status, detail, code]
      additionalProperties: false
      properties:
        type: {type: string, pattern: '^urn:likewise:problem:[a-z-]+$', description: What happened.}
        title: {type: string, description: The same in words.}
        status: {type: integer, description: The HTTP status.}
        detail: {type: string, description: What to do about it.}
        code: {type: string, pattern: '^[a-z_]+$', description: 'The code over RPC, such as failed_precondition.'}
        reaction: {type: string, enum: [NONE, LIKE, DISLIKE], description: 'Of version-mismatch: what the reaction is.'}
        version: {type: string, pattern: '^[0-9]+$', description: 'Of version-mismatch: which version it has.'}
        state: {type: string, enum: [ACTIVE, DISABLED, DELETED], description: 'Of video-not-active: the state of the video.'}
        limit: {type: string, description: 'Of limit-exceeded: the name of the limit.'}
        violations:
          description: "Of invalid-request: the fields that break a rule."
          type: array
          items:
            type: object
            required: [field, message]
            additionalProperties: false
            properties:
              field: {type: string}
              message: {type: string}
