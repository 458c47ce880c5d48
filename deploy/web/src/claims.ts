// Reads a JWT without checking its signature.

/** Matches the claims that login services change when they renew a token. */
const renewalClaims = /^(acr|aio|at_hash|c_hash|event_id|ipaddr|rh|uti)$|^xms_|(^|_)(at|jti|nonce|time)$/;

export function claimsOf(token = ''): { exp?: number; iat?: number } {
  try {
    return { ...JSON.parse(atob(token.split('.')[1].replace(/-/g, '+').replace(/_/g, '/'))) };
  } catch {
    return {};
  }
}

/**
 * Returns a string that differs between two users, and is empty without a token.
 * The node's --jwt-user-claim can name any string claim. So the result has each string claim that a renewal keeps.
 */
export function userOf(token = ''): string {
  const claims = Object.entries(claimsOf(token)).filter(([name, value]) => typeof value === 'string' && !renewalClaims.test(name));
  return claims.length ? JSON.stringify(claims.sort()) : token;
}
