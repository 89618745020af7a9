#!/usr/bin/env bash
# Runs `stowplan plan`, writes its answer to the job summary and to one comment, and exits with its exit code.
# action.yml sets the environment.
set -euo pipefail

if [[ ! $NAME =~ ^[A-Za-z0-9._-]+$ ]]; then
  echo "::error::name must consist of letters, digits, dots, hyphens and underscores"
  exit 2
fi

arguments=()
# Adds each non-empty line of $2 as one argument, after the prefix $1.
add_lines() {
  local line
  while read -r line; do
    if [[ -n $line ]]; then arguments+=("$1$line"); fi
  done <<<"$2"
}
add_lines --file= "$FILES"
if ((${#arguments[@]} == 0)); then
  echo "::error::files must name the manifests after the change"
  exit 2
fi
add_lines --base= "$BASE"
add_lines --fail-on= "$FAIL_ON"
add_lines --max-cost-increase= "${MAX_COST_INCREASE:-}"
case ${QUICK:-false} in
  true | True | TRUE) arguments+=(--quick) ;;
  false | False | FALSE) ;;
  *)
    echo "::error::quick must be true or false"
    exit 2
    ;;
esac
add_lines "" "$ARGS"

# Without GH_HOST, gh would send the token to github.com.
export GH_HOST=${GITHUB_SERVER_URL#*://}
if [[ $GH_HOST == github.com || $GH_HOST == *.ghe.com ]]; then
  link=Report
else
  # GitHub Enterprise Server has its own token variable, and does not support this version of upload-artifact.
  export GH_ENTERPRISE_TOKEN=$GH_TOKEN
  link=Log
fi

folder=$(mktemp -d "$RUNNER_TEMP/stowplan-$NAME.XXXXXX")
results=${RESULTS:-$folder/results}
code=0
"$STOWPLAN" plan "${arguments[@]}" --results="$results" --output markdown 2>&1 >"$folder/answer.md" | tee "$folder/log" >&2 || code=$?

marker="<!-- stowplan:$NAME -->"
run="$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/actions/runs/$GITHUB_RUN_ID"
{
  echo "$marker"
  if ((code == 0 || code == 3)); then
    echo "results=$results" >>"$GITHUB_OUTPUT"
    if [[ $link == Report ]]; then echo upload=true >>"$GITHUB_OUTPUT"; fi
    cat "$folder/answer.md"
    echo
    if ((code == 3)) && grep -q 'gate failed: .*(--max-cost-increase)' "$folder/log"; then
      printf '**This fails the check:** the rise in cost is not within max-cost-increase. '
    elif ((code == 3)); then
      printf '**This fails the check.** '
    fi
    echo "[$link]($run)"
  elif ((code == 2)) && [[ -s $folder/answer.md ]]; then
    cat "$folder/answer.md"
    printf '\n**This fails the check.** [Log](%s)\n' "$run"
  else
    # The answer for an earlier commit must not stay. The error stays in the log, as it may name servers.
    printf '### Stowplan: %s\n\n**There is no answer:** the plan ended with exit code %s. [Log](%s)\n' "$NAME" "$code" "$run"
  fi
} >"$folder/comment.md"
cat "$folder/comment.md" >>"$GITHUB_STEP_SUMMARY"

comment() {
  local issues="repos/$GITHUB_REPOSITORY/issues" login author ids
  # The token of a workflow or an app has no user, and comments as a bot.
  if login=$(gh api user --jq .login 2>/dev/null); then author=".user.login == \"$login\""; else author='.user.type == "Bot"'; fi
  ids=$(gh api --paginate "$issues/$PULL_REQUEST/comments" \
    --jq ".[] | select($author and (.body | startswith(\"$marker\"))) | .id") || return
  if [[ -n $ids ]]; then
    gh api --silent --method PATCH "$issues/comments/${ids%%$'\n'*}" --field "body=@$folder/comment.md"
  else
    gh api --silent --method POST "$issues/$PULL_REQUEST/comments" --field "body=@$folder/comment.md"
  fi
}
if [[ -n $PULL_REQUEST && -n $GH_TOKEN ]]; then
  comment || echo "::warning::The comment could not be written; the token needs pull-requests: write"
fi
exit "$code"
