#!/usr/bin/env bash
# Writes dist/SHA256SUMS, and signs it with the SSH key in the file SIGNING_KEY. Without that file, a
# CI system can give the key itself in SIGNING_KEY_TEXT. allowed_signers has the public key.
# docs/reference/packages.md says how to check the signature.
set -euo pipefail
cd dist
rm -f SHA256SUMS* allowed_signers
sha256sum -- *.* >SHA256SUMS # The pattern leaves out the directory site.
key=${SIGNING_KEY:-}
[[ -z $key || $key = /* ]] || key=../$key
if [ -z "$key" ] && [ -n "${SIGNING_KEY_TEXT:-}" ]; then
  key=$(mktemp) # mktemp makes the file readable only for this user.
  trap 'rm -f "$key"' EXIT
  printf '%s\n' "$SIGNING_KEY_TEXT" >"$key"
fi
if [ -z "$key" ]; then
  echo "dist has no signature: name the file of an SSH key with SIGNING_KEY" >&2
  exit 0
fi
ssh-keygen -q -Y sign -f "$key" -n file SHA256SUMS
echo "ostor $(ssh-keygen -y -f "$key")" >allowed_signers
