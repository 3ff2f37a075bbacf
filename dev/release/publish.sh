#!/usr/bin/env bash
# Runs one step of .github/workflows/release.yml:
#
#   dev/release/publish.sh check          checks the tag, the changelog and the Java version
#   dev/release/publish.sh build          builds the files for this architecture in target/release
#   dev/release/publish.sh site           builds the documentation site in target/docs
#   dev/release/publish.sh test-kit       builds the test kit in target/test-kit/bundle
#   dev/release/publish.sh collect        gathers the files of all builds in target/publish/files, and writes the release notes
#   dev/release/publish.sh build-images   builds the images for this architecture
#   dev/release/publish.sh push-images    pushes them
#   dev/release/publish.sh replaces-site  prints true if this version provides the documentation site, and otherwise false
#   dev/release/publish.sh release        signs the images and the files, and creates the GitHub release
#   dev/release/publish.sh central        signs the test kit and uploads it to Maven Central
#
# GITHUB_REPOSITORY and GITHUB_REF_NAME name the repository and the tag, and DOCS_URL is the address of the site.
# Steps find the output of earlier jobs in target/parts/release-{x86_64,aarch64,test-kit}.
set -euo pipefail
shopt -s inherit_errexit
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

# The oldest Java update that a release may bundle. 25.0.5.1 fixes CVE-2026-114938, which an API request can reach.
MIN_JAVA_VERSION=25.0.5.1
IMAGES=(registry-agent registry-haproxy)

repository=${GITHUB_REPOSITORY:?} tag=${GITHUB_REF_NAME:?}
version=${tag#v}
owner=${repository%/*}
url=https://github.com/$repository
image_prefix=ghcr.io/${owner,,}
group=${TEST_KIT_GROUP_ID:-io.github.${owner,,}.registry}
parts=target/parts
out=target/publish

fail() {
    printf 'publish: %s\n' "$*" >&2
    exit 1
}

is_final() {
    [[ $version != *-* ]]
}

# Succeeds if the version $1 is at least $2.
at_least() {
    printf '%s\n' "$2" "$1" | sort --version-sort --check=quiet
}

# Prints the changelog's section for this version. A release candidate uses the section of its final version.
changes() {
    awk -v version="${version%%-*}" '/^## / { found = $2 == version; next } found' CHANGELOG.md
}

# Fills in the placeholders of the documentation until the script exits.
fill_placeholders() {
    git diff --quiet HEAD || fail "the work tree has uncommitted changes: commit or discard them"
    trap 'git checkout --quiet -- README.md deploy docs' EXIT
    dev/release/fill-placeholders.sh "$repository" "$version" "$group"
}

log_in_to_ghcr() {
    docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
}

step_check() {
    local pom jdk java
    [[ $tag =~ ^v[0-9]+\.[0-9]+\.[0-9]+(-rc\.[0-9]+)?$ ]] || fail "invalid tag $tag: expected a tag such as v1.2.3 or v1.2.3-rc.1"
    pom=$(sed -n 's,^  <version>\(.*\)</version>$,\1,p' pom.xml)
    [[ $pom == "$version" ]] || fail "the tag $tag does not match the version $pom in pom.xml"
    [[ -n $(changes) ]] || fail "CHANGELOG.md has no section \"## ${version%%-*}\""
    jdk=$(sh dev/build/find-jdk.sh)
    java=$(sed -n 's,^JAVA_VERSION="\(.*\)",\1,p' "$jdk/release")
    at_least "$java" "$MIN_JAVA_VERSION" || fail "$jdk is Java $java, but a release requires $MIN_JAVA_VERSION or later"
}

step_build() {
    step_check
    fill_placeholders
    # Without COMMIT, the filled-in placeholders would add "-dirty" to the version.
    MAINTAINER="$owner <$owner@users.noreply.github.com>" \
        make release COMMIT="$(git rev-parse --short=10 HEAD)" DOCS_URL="${DOCS_URL:?}"
}

step_site() {
    fill_placeholders
    DOCS_BASE_PATH=$(sed -E 's,^https?://[^/]+,,; s,/$,,' <<<"${DOCS_URL:?}") make docs
}

step_test_kit() {
    rm -rf target/dist
    mkdir -p target/dist
    cp "$parts"/release-{x86_64,aarch64}/registry-*-linux-*.tar.gz target/dist
    JAVA_HOME=$(sh dev/build/find-jdk.sh) sh dev/release/test-kit.sh "-Dtest-kit.groupId=$group" "-Dtest-kit.url=$url"
}

step_collect() {
    local file name
    rm -rf "$out"
    mkdir -p "$out/files"
    # Both builds contain the architecture-independent files. The copies from the x86-64 build replace the others.
    for file in "$parts"/release-{aarch64,x86_64}/* "$parts/release-test-kit/${group//.//}/test-kit/$version/test-kit-$version".{jar,pom}; do
        name=${file##*/}
        # GitHub would rename a file with a tilde, which the package versions of a release candidate contain.
        cp "$file" "$out/files/${name//\~/-}"
    done
    (cd "$out/files" && rm SHA256SUMS && sha256sum -- * >SHA256SUMS)
    {
        # The placeholders in the documentation are filled in only after the commit has been tagged.
        changes | sed "s,](docs/,]($url/blob/main/docs/,g"
        printf '\n### Container images\n\n'
        for name in "${IMAGES[@]}"; do
            echo "- \`$image_prefix/$name:$version\`"
        done
        printf '\n### Test kit\n\n'
        echo "- \`$group:test-kit:$version\`"
    } >"$out/notes.md"
}

step_build_images() {
    local name
    rm -rf target/unpacked
    mkdir -p target/unpacked
    tar --extract --strip-components=1 --directory target/unpacked --file "$parts/release-$(uname -m)"/registry-*-linux-*.tar.gz
    for name in "${IMAGES[@]}"; do
        docker build --build-context dist=target/unpacked --target "${name#registry-}" --tag "$name" \
            --label "org.opencontainers.image.source=$url" --label "org.opencontainers.image.version=$version" .
    done
}

step_push_images() {
    local name image
    log_in_to_ghcr
    for name in "${IMAGES[@]}"; do
        image=$image_prefix/$name:$version-$(uname -m)
        docker tag "$name" "$image"
        docker push "$image"
    done
}

# Lists the published releases instead of the tags, because the release of a tag can fail.
final_releases() {
    gh release list --repo "$repository" --exclude-drafts --exclude-pre-releases --limit 1000 --json tagName --jq '.[].tagName'
}

is_latest() {
    local published other latest=true
    is_final || latest=false
    published=$(final_releases)
    for other in $published; do
        at_least "$tag" "$other" || latest=false
    done
    echo "$latest"
}

# Before the first final version, a release candidate provides the site, so that the links in its web UI work.
step_replaces_site() {
    local published
    published=$(final_releases)
    if [[ -z $published ]]; then echo true; else is_latest; fi
}

# Everything before the last command can be repeated, so a failed job can run again.
step_release() {
    local name image digest latest prerelease=false
    local signer=(--certificate-identity "$url/.github/workflows/release.yml@refs/tags/$tag"
        --certificate-oidc-issuer https://token.actions.githubusercontent.com)
    latest=$(is_latest)
    is_final || prerelease=true

    cosign sign-blob --yes --bundle "$out/files/SHA256SUMS.sigstore.json" "$out/files/SHA256SUMS"
    cosign verify-blob "${signer[@]}" --bundle "$out/files/SHA256SUMS.sigstore.json" "$out/files/SHA256SUMS"

    log_in_to_ghcr
    for name in "${IMAGES[@]}"; do
        image=$image_prefix/$name
        docker buildx imagetools create --tag "$image:$version" "$image:$version"-{x86_64,aarch64}
        digest=$(docker buildx imagetools inspect "$image:$version" --format '{{json .Manifest}}' | jq -er .digest)
        cosign sign --yes --recursive "$image@$digest"
        cosign verify "${signer[@]}" "$image:$version" >/dev/null
        if $latest; then
            docker buildx imagetools create --tag "$image:latest" "$image@$digest"
        fi
    done

    gh release create "$tag" --repo "$repository" --verify-tag --title "registry $version" --notes-file "$out/notes.md" \
        --latest="$latest" --prerelease="$prerelease" "$out"/files/*
}

step_central() {
    local api=https://central.sonatype.com/api/v1/publisher bundle=$PWD/target/central-bundle.zip file id status
    if [[ -z ${CENTRAL_TOKEN-} ]]; then
        echo "skipping the upload to Maven Central: the secret CENTRAL_TOKEN is not set"
        return
    fi
    GNUPGHOME=$(mktemp -d)
    export GNUPGHOME
    trap 'gpgconf --kill gpg-agent; rm -rf "$GNUPGHOME"' EXIT
    gpg --batch --quiet --import <<<"${GPG_PRIVATE_KEY:?}"
    for file in "$parts/release-test-kit/${group//.//}/test-kit/$version"/*.{jar,pom}; do
        gpg --batch --yes --pinentry-mode loopback --passphrase-fd 0 --armor --detach-sign "$file" <<<"${GPG_PASSPHRASE-}"
    done
    rm -f "$bundle"
    (cd "$parts/release-test-kit" && zip -q -r -0 "$bundle" .)

    post() {
        curl --fail-with-body --silent --show-error --request POST \
            --header @<(echo "Authorization: Bearer $(printf %s "$CENTRAL_TOKEN" | base64 -w0)") "$@"
    }
    id=$(post --form "bundle=@$bundle" "$api/upload?publishingType=AUTOMATIC") || fail "failed to upload the test kit: $id"
    # The timeout of the job ends this loop if the validation never finishes.
    while status=$(post --retry 5 "$api/status?id=$id"); do
        case $(jq -r .deploymentState <<<"$status") in
            PUBLISHING | PUBLISHED) return ;;
            FAILED) break ;;
        esac
        sleep 10
    done
    fail "Maven Central did not accept the test kit: $status"
}

step=${1-}
declare -F "step_${step//-/_}" >/dev/null || fail "unknown step \"$step\": see the top of dev/release/publish.sh"
"step_${step//-/_}"
