# Terraform makes what main.tf says, finds no difference afterwards, and removes it.
#   terraform.sh TERRAFORM PLUGINS SCRATCH
set -u
. "$(dirname "$0")/common.sh"
DIR=$3/terraform
mkdir -p "$DIR"
cp "$(dirname "$0")/terraform.tf" "$DIR/main.tf"
export CHECKPOINT_DISABLE=1 TF_CLI_CONFIG_FILE=/dev/null CONSUL_HTTP_TOKEN=$CLIENT_TOKEN
terraform() { "$TERRAFORM" -chdir="$DIR" "$@" -no-color; }
TERRAFORM=$1
terraform init -plugin-dir="$2" && terraform apply -auto-approve && terraform plan -detailed-exitcode || exit 1
until_says '"Port":5432,' get "health/service/terraform-db?passing"
terraform apply -auto-approve -var port=5433 || exit 1
until_says '"Port":5433,' get "health/service/terraform-db?passing"
until_says '"terraform/a"' get "kv/terraform/?keys"
until_says '"terraform-state/tfstate.' get "kv/terraform-state?keys"
terraform destroy -auto-approve -var port=5433 || exit 1
until_says '[]' get catalog/service/terraform-db
echo "nodes, services, keys, prepared queries and its own state: made, found unchanged, changed, removed"
