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
if is_true quick "${QUICK:-true}"; then arguments+=(--quick); fi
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

has_nothing_to_say() {
  ((code == 0)) && answer_has '
    all(.candidates[] | select(.isBaseline | not); .outcome.word == "No harm found")
    and all(.review | .diff[]?, .diffs[]?[]; .bearing == "none" or .bearing == "release")'
}

marker="<!-- stowplan:$NAME -->"
issues="repos/$GITHUB_REPOSITORY/issues"

# Prints the ID and the second line of each comment that this token wrote for this plan.
own_comments() {
  local login
  # Unlike REST, GraphQL also names the bot behind the token of a workflow or an app.
  login=$(gh api graphql --raw-field 'query={viewer{login}}' --jq .data.viewer.login) || return
  gh api --paginate "$issues/$PULL_REQUEST/comments" --jq ".[]
    | select(.user.login == \"$login\" and (.body | startswith(\"$marker\")))
    | \"\(.id) \(.body | split(\"\n\")[1])\""
}

# GitHub is read after the plan, since the label or the comment may have changed meanwhile.
present="" comments="" can_comment=false
if [[ -n $PULL_REQUEST && -n $GH_TOKEN ]]; then
  present=$(gh api "repos/$GITHUB_REPOSITORY/pulls/$PULL_REQUEST") || present=""
  if comments=$(own_comments); then can_comment=true; else comments=""; fi
fi

touch "$folder/state.md" "$folder/note.md"
if [[ -n $label && -n $PULL_REQUEST ]]; then
  # shellcheck source=deploy/github-action/label.sh
  source "$GITHUB_ACTION_PATH/label.sh"
fi

run="$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/actions/runs/$GITHUB_RUN_ID"
{
  if ((code == 0 || code == 3)); then
    echo "results=$results" >>"$GITHUB_OUTPUT"
    if [[ $link == Report ]]; then echo upload=true >>"$GITHUB_OUTPUT"; fi
    cat "$folder/note.md"
    if ((code == 3)) && answer_has '.failedGate.costObjections | length > 0'; then
      printf '**This fails the check:** the rise in cost is not within max-cost-increase. '
    elif ((code == 3)); then
      printf '**This fails the check.** '
    fi
    echo "[$link]($run)"
  elif ((code == 2)) && [[ -s $folder/answer.md ]]; then
    printf '**This fails the check.** [Log](%s)\n' "$run"
  else
    # The answer for an earlier commit must not stay. The error stays in the log, as it may name servers.
    echo "### Stowplan: $NAME" >"$folder/answer.md"
    printf '**There is no answer:** the plan ended with exit code %s. [Log](%s)\n' "$code" "$run"
  fi
} >"$folder/end.md"

# Prints the comment in about $1 bytes at most. Only the answer is cut, at the end of a paragraph.
page() {
  local room=$(($1 - $(cat "$folder/state.md" "$folder/end.md" | wc -c)))
  echo "$marker"
  cat "$folder/state.md"
  LC_ALL=C awk -v RS= -v ORS='\n\n' -v room="$room" '
    (room -= length($0) + 2) < 0 { print "</details>\n\nThe rest of the answer is in the job summary."; exit }
    { print }' "$folder/answer.md"
  cat "$folder/end.md"
}
# GitHub refuses a summary of over 1 MiB, and a comment of over 65,536 characters.
page 1000000 >>"$GITHUB_STEP_SUMMARY"
page 65000 >"$folder/comment.md"

comment() {
  local id
  [[ $can_comment == true ]] || return
  if [[ -n $comments ]]; then
    # Two runs that end together can each have written a first comment.
    for id in $(cut -d ' ' -f 1 <<<"$comments"); do
      gh api --silent --method PATCH "$issues/comments/$id" --field "body=@$folder/comment.md" || return
    done
  elif [[ $is_quiet == false ]] || ! has_nothing_to_say; then
    gh api --silent --method POST "$issues/$PULL_REQUEST/comments" --field "body=@$folder/comment.md"
  fi
}

# Succeeds if a push has started a newer run, whose comment must stay.
is_outdated() {
  [[ -n $present ]] && command -v jq >/dev/null || return
  [[ $(jq .head.sha <<<"$present") != "$(jq .pull_request.head.sha "$GITHUB_EVENT_PATH")" ]]
}

if [[ -n $PULL_REQUEST && -n $GH_TOKEN ]]; then
  if is_outdated; then
    echo "::notice::The pull request has changed since this run began, so its answer is only in the job summary"
  else
    comment || echo "::warning::The comment could not be written; the token needs pull-requests: write"
  fi
fi
exit "$code"
