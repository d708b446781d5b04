#!/usr/bin/env bash
# fill.sh MINIO MC FILE lets a real MinIO write the drive of the tests, and packs it into a zip file.
set -euo pipefail
minio=$(realpath "$1") mc=$(realpath "$2") out=$(realpath "$3")
cd "$(mktemp -d)"
export HOME=$PWD MINIO_ROOT_USER=root-user MINIO_ROOT_PASSWORD=root-secret MINIO_BROWSER=off MINIO_UPDATE=off
export MINIO_KMS_SECRET_KEY=key:AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA= MINIO_COMPRESSION_ENABLE=on
export MINIO_COMPRESSION_ALLOW_ENCRYPTION=on MINIO_COMPRESSION_EXTENSIONS=.txt MINIO_COMPRESSION_MIME_TYPES=text/plain
export MC_HOST_s=http://root-user:root-secret@127.0.0.1:19000
"$minio" server --quiet --address 127.0.0.1:19000 drive &
server=$!
trap 'kill $server 2>/dev/null || true' EXIT
mc() { "$mc" --quiet "$@" >/dev/null; }
mc ready s
until mc admin user list s; do sleep 1; done

# Each file is the same line again and again.
for file in small:100 blocks:2500000 parts.txt:17000000 empty:0; do
  head -c "${file#*:}" <(yes 0123456789) >"${file%:*}"
done
echo '{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"s3:GetObject","Resource":"arn:aws:s3:::audit/*"}]}' >policy
mc mb s/audit s/audit/folder/
mc mb --with-lock s/history
mc cp --attr Room=12 --tags 'a=b c' small s/audit/a
mc cp small s/audit/a.b
mc cp blocks parts.txt empty s/audit/dir/
mc cp --enc-s3 s/audit parts.txt s/audit/sse-s3.txt
mc cp --enc-kms s/audit=key small s/audit/sse-kms
mc cp small s/history/key
mc rm s/history/key
mc cp blocks s/history/key
mc quota set s/audit --size 1GiB
mc anonymous set download s/audit/dir
mc admin user add s alice alice-secret
mc admin policy attach s readwrite --user alice
mc admin user svcacct add s alice --access-key reader --secret-key reader-secret --policy policy
kill $server
wait $server
rm -rf drive/.minio.sys/tmp/.trash "$out"
cd drive
python3 -m zipfile -c "$out" .minio.sys ./*
