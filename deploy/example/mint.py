"""Prints a user's token: LIKEWISE_JWT_SECRET=... python3 mint.py alice"""

import base64
import hmac
import json
import os
import sys
import time


def encode(data):
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


def mint_token(user, secret):
    """Returns a JWT that lets one user call Likewise for 15 minutes."""
    claims = {"sub": str(user), "exp": int(time.time()) + 15 * 60}
    payload = encode(b'{"alg":"HS256","typ":"JWT"}') + "." + encode(json.dumps(claims).encode())
    return payload + "." + encode(hmac.digest(secret.encode(), payload.encode(), "sha256"))


if __name__ == "__main__":
    print(mint_token(sys.argv[1], os.environ["LIKEWISE_JWT_SECRET"]))
