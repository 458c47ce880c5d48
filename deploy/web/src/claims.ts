// Reads a JWT without checking its signature.

/** Matches the claims that login services change when they renew a token. */
const renewalClaims = /^(exp|iat|nbf|jti|nonce|at_hash|c_hash|aio|rh|uti)$|_(at|time)$/;

export function claimsOf(token = ''): { exp?: number; iat?: number } {
  try {
    return { ...JSON.parse(atob(token.split('.')[1].replace(/-/g, '+').replace(/_/g, '/'))) };
  } catch {
    return {};
  }
}

/**
 * Returns a string that differs between two users, and is empty without a token.
 * The node's --jwt-user-claim can name any claim. So the string has each string or number that a renewal keeps.
 */
export function userOf(token = ''): string {
  const claims = Object.entries(claimsOf(token)).filter(([name, value]) => typeof value !== 'object' && !renewalClaims.test(name));
  return claims.length ? JSON.stringify(claims.sort()) : token;
}
