#!/usr/bin/env bash
# Makes README.md, docs/ and deploy/ in the current directory refer to a published release. A later run replaces the
# values of an earlier one. Fails if a placeholder remains.
#   dev/release/fill-placeholders.sh OWNER/REPOSITORY VERSION TEST_KIT_GROUP_ID
set -euo pipefail
repository=$1 version=$2 group=$3
owner=${repository%/*}
images=ghcr.io/${owner,,}
releases="[releases page](https://github.com/$repository/releases)"

start="Start a development server, and open its web UI at <http://localhost:8500/ui/>:

\`\`\`sh example
docker run --rm --publish 127.0.0.1:8500:8500 $images/registry-agent:$version
\`\`\`

For a Linux host, download a package or tarball from the $releases. To build from source, use the commands below."
sed -i "s|^No release has been published yet\.|${start//$'\n'/\\n}|" README.md

# Commands name the version of an image, because a release candidate does not have the tag "latest".
find README.md docs -name '*.md' -exec sed -i -E -z \
    -e "s,No release has been published yet\.,The packages and tarballs are on the $releases.,g" \
    -e "s,\[releases page\]\([^)]*\),$releases,g" \
    -e 's,`OWNER` is the [^.]*\. ?,,' \
    -e 's,The example builds the images from the source tree[^.]*\.[^.]*\.,The example downloads the published images.,' \
    -e "s,ghcr\.io/[^/]+/registry-,$images/registry-,g" \
    -e "s,($images/registry-(agent|haproxy))(:[0-9][-.[:alnum:]]*)?([\"[:space:]]),\1:$version\4,g" \
    -e "s,repository=\S+ version=\S+,repository=$repository version=$version," \
    -e "s,<groupId>[^<]*(</groupId>\s*<artifactId>test-kit</artifactId>\s*<version>)[^<]*,<groupId>$group\1$version," \
    {} +

sed -i -E -e '/pull_policy: never/d' \
    -e "s,:-[^}]*(registry-(agent|haproxy))[^}]*\},:-$images/\1:$version}," deploy/compose/compose.yaml
sed -i -E -e '/^# Replace OWNER/d' -e "s,(newName:) .*,\1 $images/registry-agent," -e "s,(newTag:) .*,\1 $version," \
    deploy/kubernetes/kustomization.yaml

if grep -rnwI OWNER README.md CHANGELOG.md deploy docs >&2; then
    echo "failed to fill in the placeholders in the lines above: add a rule to dev/release/fill-placeholders.sh" >&2
    exit 1
fi
