# The parts of the OpenAPI document that the .proto files cannot express: the introduction, the headers,
# the errors, the webhook and the path that has no RPC. The generator merges this file into the document.
openapi: 3.0.3
info:
  title: Likewise
  version: v1
  description: |-
    Likewise stores one reaction for each pair of video and user. It returns counts
    with the time up to which they are complete.

    The bearer token names the user; a body or query never does. 64-bit numbers are
    JSON strings, as in protobuf's JSON mapping. A node rejects a request with an
    unknown field or parameter. Errors are problem details (RFC 9457), and their
    member "type" identifies the kind of error.

    Connect, gRPC and gRPC-Web clients reach the same calls under
    /likewise.v1.ReactionService/, /likewise.v1.AdminService/ and /likewise.v1.ChangeService/.
servers:
  - url: /
security:
  - token: []
tags:
  - name: ReactionService
    description: Stores reactions and returns counts.
  - name: AdminService
    description: For operators. A node serves it only on its --ops-listen address.
  - name: ChangeService
    description: Lets other systems follow every change. A node serves it only on its --ops-listen address.
paths:
  /v1/visitors:
    post:
      operationId: IssueVisitorToken
      tags: [ReactionService]
      description: Returns a token for a new visitor, which is a browser without an account. If the request has a visitor's token, the new token keeps that visitor's id.
      security: [{}, {token: []}]
      responses:
        '200':
          description: OK
          content:
            application/json:
              schema:
                type: object
                required: [token]
                properties:
                  token: {type: string, description: A bearer token that is valid for a year.}
        '401': {$ref: '#/components/responses/Unauthenticated'}
        '403':
          description: "urn:likewise:problem:permission-denied. The node refuses the request's origin, proxy or token. The member detail names the cause."
          content: &problem
            application/problem+json:
              schema: {$ref: '#/components/schemas/Problem'}
        '404':
          description: "urn:likewise:problem:not-found. The node runs without --visitors."
          content: *problem
        '429': {$ref: '#/components/responses/Overloaded'}
# OpenAPI 3.0 lacks the section "webhooks" of version 3.1. This extension has the same form.
x-webhooks:
  event:
    post:
      operationId: ReceiveEvent
      tags: [ChangeService]
      description: The command "likewise relay" posts each event at least once, signed as Standard Webhooks specifies. A Kafka record has the same body.
      security: []
      parameters:
        - {name: webhook-id, in: header, required: true, schema: {type: string}, description: A repeated delivery has the same id.}
        - {name: webhook-timestamp, in: header, required: true, schema: {type: integer}, description: The time of this attempt in Unix seconds.}
        - {name: webhook-signature, in: header, required: true, schema: {type: string}, description: 'One signature for each secret, separated by spaces.'}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              oneOf:
                - $ref: '#/components/schemas/ReactionChanged'
                - $ref: '#/components/schemas/StreamReset'
      responses:
        2XX: {description: The event is delivered.}
        '410': {description: The relay stops.}
        default: {description: 'The relay repeats the event, or moves it to the dead-letter file. The relay obeys Retry-After, and follows no redirect.'}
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
      description: Equivalent to the field idempotencyKey. A repeat with this key returns the stored result and writes nothing.
      schema: {type: string, pattern: '^[\x21-\x7e]{0,128}$'}
    IfMatch:
      name: If-Match
      in: header
      description: Equivalent to the field expectedVersion. Send one ETag. The forms that compressing proxies produce are accepted too.
      schema: {type: string, pattern: '^(W/)?"[0-9]+(-gzip|-br|-zstd)?"$'}
      example: '"7"'
    IfNoneMatchAny:
      name: If-None-Match
      in: header
      description: Requires that the reaction is NONE, like an expectedVersion of 0. Do not combine it with If-Match.
      schema: {type: string, enum: ['*']}
    IfNoneMatch:
      name: If-None-Match
      in: header
      description: The ETags of responses that the client has stored. If one matches, the status is 304.
      schema: {type: string}
      example: '"7"'
    Timeout:
      name: X-Server-Timeout
      in: header
      description: The call's deadline in seconds. Unless the operator changes them, the default is 5 and the maximum is 30.
      schema: {type: string, pattern: '^[0-9]+([.][0-9]+)?$'}
      example: '1.5'
  headers:
    ETag:
      description: The version of the reaction.
      required: true
      schema: {type: string, pattern: '^"[0-9]+"$'}
    RetryAfter:
      description: How long to wait before a retry, in seconds.
      schema: {type: string, pattern: '^[0-9]+$'}
    WWWAuthenticate:
      description: Always "Bearer".
      required: true
      schema: {type: string}
  responses:
    NotModified:
      description: The client's stored response is still current.
      headers:
        ETag: {required: true, schema: {type: string}}
    InvalidRequest:
      description: "urn:likewise:problem:invalid-request. The request is invalid. The member violations, if present, names the invalid fields."
      content: *problem
    Unauthenticated:
      description: "urn:likewise:problem:unauthenticated. The token is missing, invalid or expired."
      headers:
        WWW-Authenticate: {$ref: '#/components/headers/WWWAuthenticate'}
      content: *problem
    PermissionDenied:
      description: "urn:likewise:problem:permission-denied. The token is valid, but does not permit this call. The member detail names the missing scope or claim."
      content: *problem
    VideoNotActive:
      description: "urn:likewise:problem:video-not-active. The video is disabled; nothing was changed."
      content: *problem
    VideoDeleted:
      description: "urn:likewise:problem:video-not-active. The video is deleted; nothing was changed."
      content: *problem
    VersionMismatch:
      description: "urn:likewise:problem:version-mismatch. The reaction does not have the expected version; nothing was changed. The members reaction and version hold the current values."
      headers:
        ETag: {$ref: '#/components/headers/ETag'}
      content: *problem
    CursorExpired:
      description: "urn:likewise:problem:cursor-expired. Retention has deleted changes that the reader has not read. The log holds every change from the member oldestTime on."
      content: *problem
    CursorRewound:
      description: "urn:likewise:problem:cursor-rewound. A restore or failover has lost changes that the reader has seen. The member asOf holds the asOf of the cursor's page."
      content: *problem
    TooLarge:
      description: "urn:likewise:problem:too-large. The body is larger than 16384 bytes."
      content: *problem
    UnsupportedMediaType:
      description: "urn:likewise:problem:unsupported-media-type. The body is not application/json, or it has a Content-Encoding other than gzip."
      content: *problem
    IdempotencyKeyReused:
      description: "urn:likewise:problem:idempotency-key-reused. The key was used with a different reaction or expected version; nothing was changed."
      content: *problem
    Overloaded:
      description: "urn:likewise:problem:overloaded: the node is overloaded. urn:likewise:problem:limit-exceeded: this client has exceeded a limit. Nothing was changed."
      headers:
        Retry-After: {$ref: '#/components/headers/RetryAfter'}
      content: *problem
    Canceled:
      description: "urn:likewise:problem:canceled. The client canceled the request."
      content: *problem
    Internal:
      description: "urn:likewise:problem:internal. The node had an unexpected error. The node's log has the cause."
      content: *problem
    Unavailable:
      description: "urn:likewise:problem:unavailable (nothing was changed) or urn:likewise:problem:outcome-unknown (repeat with the same idempotency key)."
      headers:
        Retry-After: {$ref: '#/components/headers/RetryAfter'}
      content: *problem
    DeadlineExceeded:
      description: "urn:likewise:problem:deadline-exceeded. The call did not finish before its deadline."
      content: *problem
  schemas:
    Change: {} # the generator replaces this schema with the message's schema
    ReactionChanged:
      description: A relay's event for one change.
      type: object
      required: [type, timestamp, data]
      properties:
        type: {type: string, enum: [reaction.changed]}
        timestamp: {type: string, format: date-time}
        data: {$ref: '#/components/schemas/Change'}
    StreamReset:
      description: A relay's event for a gap, after a restore or an expired cursor. A consumer with a copy of the reactions must build the copy again.
      type: object
      required: [type, timestamp, data]
      properties:
        type: {type: string, enum: [stream.reset]}
        timestamp: {type: string, format: date-time}
        data:
          type: object
          required: [asOf]
          properties:
            asOf: {type: string, format: date-time, description: The time up to which the relay had read the log.}
    Problem:
      description: An error, in the format of RFC 9457.
      type: object
      required: [type, title, status, detail, code]
      additionalProperties: false
      properties:
        type: {type: string, pattern: '^urn:likewise:problem:[a-z-]+$', description: The kind of error. Programs should branch on this member.}
        title: {type: string, description: A short summary of the kind of error.}
        status: {type: integer, description: The HTTP status.}
        detail: {type: string, description: An explanation for developers. The text may change.}
        code: {type: string, pattern: '^[a-z_]+$', description: 'The equivalent RPC error code, such as failed_precondition.'}
        requestId: {type: string, description: 'The id of the request in the log of the node. If tracing is on, it is the trace id.'}
        reaction: {type: string, enum: [NONE, LIKE, DISLIKE], description: 'For version-mismatch: the current reaction.'}
        version: {type: string, pattern: '^[0-9]+$', description: 'For version-mismatch: the current version.'}
        state: {type: string, enum: [ACTIVE, DISABLED, DELETED], description: 'For video-not-active: the state of the video.'}
        limit: {type: string, description: 'For limit-exceeded: the name of the limit.'}
        oldestTime: {type: string, format: date-time, description: 'For cursor-expired: the earliest startTime that the log can serve.'}
        asOf: {type: string, format: date-time, description: 'For cursor-rewound: the startTime with which a reader without a copy can continue.'}
        violations:
          description: "For invalid-request: the invalid fields."
          type: array
          items:
            type: object
            required: [field, message]
            additionalProperties: false
            properties:
              field: {type: string}
              message: {type: string}
