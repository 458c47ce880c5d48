version: v2
modules:
  - path: proto
lint:
  use:
    - STANDARD
    - RPC_NO_CLIENT_STREAMING # a browser cannot stream a request
  except:
    # The JSON names of reactions are LIKE, DISLIKE and NONE: what a person writes by hand.
    - ENUM_VALUE_PREFIX
  ignore:
    - proto/buf
    - proto/google
  disallow_comment_ignores: true
breaking:
  use:
    - WIRE_JSON
  ignore:
    - proto/buf
    - proto/google
