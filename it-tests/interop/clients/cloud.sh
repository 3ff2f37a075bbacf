#!/bin/bash
# Tests cloud auto-join. The script runs in its own network namespace, so it cannot reach a real cloud.
#   cloud.sh moto DIR MOTO_BIN                    replaces all servers of a cluster that uses moto's EC2 API
#   cloud.sh stub DIR MOTO_BIN NOMAD JAVA         compares CloudStub with real clients, at the providers' real URLs
set -u
if [ "$1" != --isolated ]; then
    unshare -rnm true || { echo "user namespaces are not available"; exit 77; }
    exec unshare -rnm env -i PATH="$PATH:/usr/sbin:/sbin" JAVA_HOME="${JAVA_HOME-}" HOME="$2" \
        REGISTRY_JAVA_OPTS="${REGISTRY_JAVA_OPTS-}" bash "$0" --isolated "$@"
fi
. "$(dirname "$0")/common.sh"
DIR=$3/cloud-$2 MOTO_BIN=$4 NOMAD=${5-} JAVA=${6-}
mkdir -p "$DIR"
ip link set lo up && ip addr add 10.0.0.1/24 dev lo && ip addr add 169.254.169.254 dev lo || exit 1
export AWS_DEFAULT_REGION=eu-west-1
GOSSIP_KEY=$(head -c 32 /dev/urandom | base64)
declare -A PIDS

fail() {
    echo "$1"
    exit 1
}

# Runs Python statements as the administrator of moto's account.
aws() {
    AWS_ENDPOINT_URL=http://127.0.0.1:5000 AWS_ACCESS_KEY_ID=${ADMIN_ID-a} AWS_SECRET_ACCESS_KEY=${ADMIN_KEY-a} \
        "$MOTO_BIN/python" -c "import boto3, sys; ec2, iam = boto3.client('ec2'), boto3.client('iam'); $1" "${@:2}"
}

# Prints the access key of a new user: create_user NAME POLICY
create_user() {
    aws 'user = sys.argv[1]; iam.create_user(UserName=user)
iam.put_user_policy(UserName=user, PolicyName=user, PolicyDocument=sys.argv[2])
key = iam.create_access_key(UserName=user)["AccessKey"]; print(key["AccessKeyId"], key["SecretAccessKey"])' "$@"
}

# Creates an instance at 10.0.0.$1 with the role $2.
launch() {
    aws "ec2.run_instances(ImageId='ami-1', MinCount=1, MaxCount=1, PrivateIpAddress='10.0.0.$1',
    TagSpecifications=[{'ResourceType': 'instance', 'Tags': [{'Key': 'role', 'Value': '$2'}]}])" || exit 1
}

terminate() {
    aws "found = ec2.describe_instances(Filters=[{'Name': 'private-ip-address', 'Values': ['10.0.0.$1']}])
ec2.terminate_instances(InstanceIds=[found['Reservations'][0]['Instances'][0]['InstanceId']])" || exit 1
}

# Starts an agent at 10.0.0.$1 with $ENTRY and further flags.
agent() {
    start "$DIR/n$1.log" "$REGISTRY_BIN/registry" agent -node "n$1" -bind "10.0.0.$1" -client "10.0.0.$1" \
        -data-dir "$DIR/n$1" -encrypt "$GOSSIP_KEY" -retry-join "$ENTRY" \
        -hcl 'autopilot { server_stabilization_time = "1s" }' "${@:2}"
    PIDS[$1]=$!
}

check() { "$REGISTRY_BIN/registry" validate -from-consul -bind 10.0.0.1 -data-dir "$DIR/none" -encrypt "$GOSSIP_KEY" -retry-join "$1"; }

# Prints the last octets of the voters that the agent at 10.0.0.$1 knows, such as [1,2,3].
voters() { echo "[$(curl -s "10.0.0.$1:8500/v1/status/peers" | grep -oP '\d+(?=:8300)' | sort | paste -sd,)]"; }

test_moto() {
    # moto checks signatures and permissions after the six calls that create the users.
    start "$DIR/moto.log" env INITIAL_NO_AUTH_ACTION_COUNT=6 MOTO_EC2_LOAD_DEFAULT_AMIS=false "$MOTO_BIN/moto_server"
    wait_for_output "Running on" cat "$DIR/moto.log"
    local policy id key host entry="provider=aws region=eu-west-1 endpoint=http://127.0.0.1:5000 tag_key=role tag_value=registry"
    policy=$(documented cloud-auto-join DescribeInstances)
    read -r id key <<<"$(create_user agent "$policy")"
    read -r ADMIN_ID ADMIN_KEY <<<"$(create_user admin "${policy/DescribeInstances/*}")"
    ENTRY="$entry access_key_id=$id secret_access_key=$key"

    launch 9 web
    for host in 1 2 3; do
        launch $host registry
        agent $host -server -bootstrap-expect 3
    done
    check "${ENTRY}x" | grep -E 'AuthFailure|SignatureDoesNotMatch' || fail "moto did not reject a wrong signature"
    agent 9
    wait_for_output true curl -s -X PUT -d kept 10.0.0.9:8500/v1/kv/key
    kill -KILL "${PIDS[9]}"

    for host in 4 5 6; do
        kill -KILL "${PIDS[$((host - 3))]}"
        terminate $((host - 3))
        launch $host registry
        agent $host -server -bootstrap-expect 3
        wait_for_output "[$((host - 2)),$((host - 1)),$host]" voters $host
    done
    agent 9
    wait_for_output kept curl -s "10.0.0.9:8500/v1/kv/key?raw"
    for host in 4 5 6; do
        terminate $host
    done
    check "$ENTRY" | tr -s ' \n' ' ' | grep "found no addresses" || fail "the lookup found a terminated or untagged instance"
    grep -rqF -e "$key" -e "$id" "$DIR"/n* && fail "a log or a data directory contains the access key"
    echo "signatures and permissions, replacement of three servers, return of a client agent"
}

test_stub() {
    local host entry nomads names=(ec2.eu-west-1.amazonaws.com ec2.eu-west-1.api.aws {compute,www}.googleapis.com)
    start "$DIR/stub.log" "$JAVA" test-support/src/main/java/registry/testsupport/CloudStub.java 10.0.0.{1,2,3}
    wait_for_output 127.0.0.1: cat "$DIR/stub.log"
    printf '%s\n' "127.0.0.1 localhost" "169.254.169.254 metadata.google.internal ${names[*]}" >"$DIR/hosts"
    mount --bind "$DIR/hosts" /etc/hosts || exit 1
    (cd "$DIR" && "$REGISTRY_BIN/registry" tls ca create &&
        "$REGISTRY_BIN/registry" tls cert create -server "${names[@]/#/-additional-dnsname=}" &&
        cat dc1-server-consul-0*.pem >server.pem) || exit 1
    printf '%s\n' "listen cloud" "bind :80" "bind :443 ssl crt $DIR/server.pem" "server stub $(cat "$DIR/stub.log")" >"$DIR/haproxy.cfg"
    start "$DIR/haproxy.log" haproxy -n 100 -f "$DIR/haproxy.cfg"
    wait_for_output Unauthorized curl -s 169.254.169.254/latest/
    check "provider=gce tag_value=server" | grep PKIX || fail "registry did not reject an untrusted certificate"
    export SSL_CERT_FILE=$DIR/consul-agent-ca.pem

    for entry in "provider=aws tag_key=role tag_value=server" "provider=gce tag_value=server zone_pattern=.*-east1-.|europe.*"; do
        check "$entry" || fail "registry failed to look up $entry"
        nomads=()
        for host in 1 2; do
            start "$DIR/nomad$host.log" "$NOMAD" agent -server -bootstrap-expect 2 -node "n$host" -bind "10.0.0.$host" \
                -data-dir "$(mktemp -d -p "$DIR")" -retry-join "$entry"
            nomads+=($!)
        done
        wait_for_output :4647 curl -s 10.0.0.1:4646/v1/status/leader
        kill "${nomads[@]}"
        wait "${nomads[@]}"
    done
    # Nomad reads only the first page from EC2.
    AWS_CA_BUNDLE=$SSL_CERT_FILE "$MOTO_BIN/python" -c 'import boto3
pages = boto3.client("ec2").get_paginator("describe_instances").paginate(Filters=[{"Name": "tag:role", "Values": ["server"]}])
found = list(pages.search("Reservations[].Instances[].[PrivateIpAddress, PublicIpAddress, NetworkInterfaces[0].Ipv6Addresses[0].Ipv6Address]"))
assert found == [[f"10.0.0.{host}", "192.0.2.1", "2001:db8::1"] for host in (1, 2, 3)], found' || exit 1
    echo "Nomad, boto3 and registry find servers through the stubs of EC2 and Compute Engine"
}

case $2 in
    moto) test_moto ;;
    stub) test_stub ;;
esac
