#!/usr/bin/env bash
# Runs `stowplan plan`, writes its answer to the job summary and to one comment, and exits with its exit code.
# action.yml sets the environment.
set -euo pipefail

if [[ ! $NAME =~ ^[A-Za-z0-9._-]+$ ]]; then
  echo "::error::name must consist of letters, digits, dots, hyphens and underscores"
  exit 2
fi

# Succeeds if the input $1 is true. $2 is its value.
is_true() {
  case $2 in
    true | True | TRUE) return 0 ;;
    false | False | FALSE) return 1 ;;
    *)
      echo "::error::$1 must be true or false"
      exit 2
      ;;
  esac
}

label=${ACCEPT_LABEL:-}
is_quiet=false
if is_true quiet "${QUIET:-false}"; then is_quiet=true; fi
if [[ $is_quiet == true || -n $label ]] && ! command -v jq >/dev/null; then
  echo "::error::quiet and accept-label need jq on the runner"
  exit 2
fi

# Without GH_HOST, gh would send the token to github.com.
export GH_HOST=${GITHUB_SERVER_URL#*://}
if [[ $GH_HOST == github.com || $GH_HOST == *.ghe.com ]]; then
  link=Report
else
  # GitHub Enterprise Server has its own token variable, and does not support this version of upload-artifact.
  export GH_ENTERPRISE_TOKEN=$GH_TOKEN
  link=Log
fi

# Prints the pull request as it is now. The event is only a fallback, since a repeated run gets its old labels.
pull_request() {
  local present
  if [[ -n $GH_TOKEN ]] && present=$(gh api "repos/$GITHUB_REPOSITORY/pulls/$PULL_REQUEST"); then
    echo "$present"
  else
    echo "::warning::The pull request could not be read, so the labels are those of the event" >&2
    jq .pull_request "$GITHUB_EVENT_PATH"
  fi
}

# Succeeds if the pull request $1 has the label. GitHub ignores the case of labels.
has_label() {
  jq -e --arg wanted "$label" 'any(.labels[]?; (.name | ascii_downcase) == ($wanted | ascii_downcase))' <<<"$1" >/dev/null
}
is_accepted=false
if [[ -n $label && -n $PULL_REQUEST ]] && has_label "$(pull_request)"; then
  is_accepted=true
  FAIL_ON=$(tr , '\n' <<<"$FAIL_ON" | sed -E '/^[[:space:]]*not[- ]evaluated[[:space:]]*$/d')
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
if is_true quick "${QUICK:-false}"; then arguments+=(--quick); fi
add_lines "" "$ARGS"

folder=$(mktemp -d "$RUNNER_TEMP/stowplan-$NAME.XXXXXX")
results=${RESULTS:-$folder/results}
code=0
"$STOWPLAN" plan "${arguments[@]}" --results="$results" --output markdown >"$folder/answer.md" || code=$?

# Succeeds if the jq condition $1 holds for the stored answer.
answer_has() {
  jq -e "$1" "$results/comparison.json" &>/dev/null
}

# Indents its input as a code block, in which Markdown, HTML and mentions stay text.
as_text() {
  echo
  tr -d '\r' | sed 's/^/    /'
  echo
}

# Says what the label has accepted, or that it would let the change pass.
label_note() {
  local gaps='[.coverage.gaps[]? | select(.candidates | length > 0) | .reason]'
  if [[ $is_accepted == true ]] && answer_has "$gaps | length > 0"; then
    echo '**Accepted without evaluation:**'
    # A comment has at most 65,536 characters.
    jq -r "$gaps"' | (.[:20][] | .[:500]), (select(length > 20) | "and \(length - 20) more")' \
      "$results/comparison.json" | as_text
    echo 'This label accepts that, also for later pushes, until someone removes it:'
    as_text <<<"$label"
  elif [[ -n $label && -n $PULL_REQUEST ]] && answer_has '.failedGate.conditions == ["not-evaluated"]'; then
    echo 'A reviewer who has checked what was not evaluated can accept it, by adding this label to the pull request:'
    as_text <<<"$label"
  fi
}

has_nothing_to_say() {
  ((code == 0)) && answer_has '
    all(.candidates[] | select(.isBaseline | not); .outcome.word == "No harm found")
    and all(.review | .diff[]?, .diffs[]?[]; .bearing == "none" or .bearing == "release")'
}

marker="<!-- stowplan:$NAME -->"
run="$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/actions/runs/$GITHUB_RUN_ID"
{
  echo "$marker"
  if ((code == 0 || code == 3)); then
    echo "results=$results" >>"$GITHUB_OUTPUT"
    if [[ $link == Report ]]; then echo upload=true >>"$GITHUB_OUTPUT"; fi
    cat "$folder/answer.md"
    echo
    label_note
    if ((code == 3)) && answer_has '.failedGate.costObjections | length > 0'; then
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
  local issues="repos/$GITHUB_REPOSITORY/issues" login author ids id
  # The token of a workflow or an app has no user, and comments as a bot.
  if login=$(gh api user --jq .login 2>/dev/null); then author=".user.login == \"$login\""; else author='.user.type == "Bot"'; fi
  ids=$(gh api --paginate "$issues/$PULL_REQUEST/comments" \
    --jq ".[] | select($author and (.body | startswith(\"$marker\"))) | .id") || return
  if [[ -n $ids ]]; then
    # Two runs that end together can each have written a first comment.
    for id in $ids; do
      gh api --silent --method PATCH "$issues/comments/$id" --field "body=@$folder/comment.md" || return
    done
  elif [[ $is_quiet == false ]] || ! has_nothing_to_say; then
    gh api --silent --method POST "$issues/$PULL_REQUEST/comments" --field "body=@$folder/comment.md"
  fi
}

# Succeeds if a push or a change of the label has started a newer run, whose comment must stay.
is_outdated() {
  local present is_labelled=false
  command -v jq >/dev/null || return
  present=$(gh api "repos/$GITHUB_REPOSITORY/pulls/$PULL_REQUEST") || return
  if has_label "$present"; then is_labelled=true; fi
  [[ $is_labelled != "$is_accepted" || $(jq .head.sha <<<"$present") != "$(jq .pull_request.head.sha "$GITHUB_EVENT_PATH")" ]]
}

if [[ -n $PULL_REQUEST && -n $GH_TOKEN ]]; then
  if is_outdated; then
    echo "::notice::The pull request has changed since this run began, so its answer is only in the job summary"
  else
    comment || echo "::warning::The comment could not be written; the token needs pull-requests: write"
  fi
fi
exit "$code"
