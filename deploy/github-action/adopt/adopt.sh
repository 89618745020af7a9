#!/usr/bin/env bash
# Merges the advice into the checked-out branch, checks the result with `plan --base`, and keeps one pull request open.
# The pull request's branch is created again each time, so it holds only today's advice. action.yml sets the environment.
set -euo pipefail

fail() {
  echo "::error::$1"
  exit "${2:-2}"
}

# Sets the array named $1 to the non-empty lines of $2.
lines_of() {
  local -n array=$1
  local line
  while read -r line; do
    if [[ -n $line ]]; then array+=("$line"); fi
  done <<<"$2"
}
cluster=()
more=()
checking=()
targets=()
lines_of cluster "$ARGS"
lines_of more "$ADVICE_ARGS"
lines_of checking "$CHECK_ARGS"
lines_of targets "$OVERLAY"

base=$(git symbolic-ref --quiet --short HEAD) || fail "check out the branch that the pull request is for"
if [[ $BRANCH == "$base" ]] || ! git check-ref-format "refs/heads/$BRANCH"; then
  fail "branch must be the name of a branch other than $base"
fi
((${#targets[@]})) || fail "overlay must name an overlay, a folder of manifests or a values file"
for target in "${targets[@]}"; do
  [[ -e $target ]] || fail "overlay names $target, which does not exist"
  # The check reads only what a merge edits in its own files, so the patches of a component would pass unchecked.
  if grep --quiet --no-messages "^kind: *[\"']\?Component" "$target"/{kustomization.yaml,kustomization.yml,Kustomization}; then
    fail "$target is a component: name it in the input folder, and in overlay the overlay that lists it"
  fi
done
if [[ -n $FOLDER ]]; then
  if ((${#targets[@]} > 1)) || [[ ! -d ${targets[0]} || ! -d $FOLDER ]]; then
    fail "folder must name an existing component, and overlay the one overlay that lists it"
  fi
  OVERLAY=${targets[0]}
  targets=("$FOLDER")
fi
named=${targets[0]}
if ((${#targets[@]} > 1)); then named+=" and $((${#targets[@]} - 1)) more"; fi

# Without GH_HOST, gh would send the token to github.com.
export GH_HOST=${GITHUB_SERVER_URL#*://}
if [[ $GH_HOST != github.com && $GH_HOST != *.ghe.com ]]; then export GH_ENTERPRISE_TOKEN=$GH_TOKEN; fi
export GIT_AUTHOR_NAME=Stowplan GIT_AUTHOR_EMAIL=stowplan@example.invalid
export GIT_COMMITTER_NAME=$GIT_AUTHOR_NAME GIT_COMMITTER_EMAIL=$GIT_AUTHOR_EMAIL
pulls="repos/$GITHUB_REPOSITORY/pulls"
title="Adopt Stowplan's advice in $named"
work=$(mktemp -d "$RUNNER_TEMP/stowplan-advice.XXXXXX")

open=$(gh api "$pulls" --method GET --raw-field state=open --raw-field "base=$base" \
  --raw-field "head=${GITHUB_REPOSITORY%%/*}:$BRANCH" --jq '.[0].number // empty')
pushed=$(git ls-remote origin "refs/heads/$BRANCH" | cut -f1)
if [[ -n $pushed ]]; then
  git fetch --quiet --no-tags origin "refs/heads/$BRANCH"
  if [[ $(git log -1 --format=%ce "$pushed") != "$GIT_COMMITTER_EMAIL" ]]; then
    if [[ -z $open ]]; then fail "$BRANCH has somebody else's commit, and no open pull request: delete that branch"; fi
    echo "::warning::Somebody else has committed to $BRANCH, so its pull request stays as it is."
    exit 0
  fi
fi

# Ends the run without a proposal. An open pull request holds advice that is no longer given.
withdraw() {
  echo "$1" | tee -a "$GITHUB_STEP_SUMMARY"
  if [[ -n $open ]]; then gh api "$pulls/$open" --silent --method PATCH --raw-field state=closed; fi
  exit 0
}

# Prints what the overlay of a component deploys.
rendered() {
  kubectl kustomize --load-restrictor=LoadRestrictionsNone "$OVERLAY"
}

if [[ -n $FOLDER ]]; then rendered >"$work/before.yaml"; fi
if [[ -n $REVIEW ]]; then
  advise=(report "$REVIEW" --output -)
else
  advise=(tune --quick --no-report --output markdown "${cluster[@]}")
fi
"$STOWPLAN" "${advise[@]}" "${more[@]}" --results="$work/advice" "${targets[@]/#/--merge-into=}" --details \
  --save-edited="$work" 2>&1 >"$work/answer" | tee "$work/log"
if [[ -f $work/advice/patches/README.md ]]; then sed 's/^/  /' "$work/advice/patches/README.md"; fi
if [[ -z $REVIEW && ! -d $work/advice/patches ]]; then sed 's/^/  /' "$work/answer"; fi
paths=("${targets[@]}")
for target in "${targets[@]}"; do
  # The record of a values file lies beside it.
  name=$(basename -- "$target")
  record="$(dirname -- "$target")/.${name%.*}.stowplan-merged"
  if [[ -f $target && -f $record ]]; then paths+=("$record"); fi
done
git add -- "${paths[@]}"
if git diff --cached --quiet -- "${paths[@]}"; then
  if grep --quiet "^warning: not merged: " "$work/log"; then
    echo "::warning::None of the advice could be merged into $named. The log says what to edit by hand."
  fi
  withdraw "There is no new advice to merge."
fi

if [[ -z $FOLDER ]] && grep --quiet "^merged: .* is a new component" "$work/log"; then
  fail "overlay names a folder without manifests: name the folder that you deploy"
fi
if [[ -n $FOLDER ]]; then
  mv "$work/before.yaml" "$work/old.yaml"
  rendered >"$work/new.yaml"
  # Kustomize does not render the post-renderer of a HelmRelease, so that file is proposed in any case.
  if cmp --silent "$work/old.yaml" "$work/new.yaml" && git diff --cached --quiet -- "$FOLDER/postrenderer_*"; then
    echo "::warning::The advice changes no object of $OVERLAY. Does its kustomization list $FOLDER under components?"
    withdraw "The advice changes no object of $OVERLAY."
  fi
fi

code=0
if [[ -s $work/new.yaml ]]; then
  "$STOWPLAN" plan --quick --base="$work/old.yaml" --file="$work/new.yaml" ${FAIL_ON:+"--fail-on=$FAIL_ON"} \
    "${cluster[@]}" "${checking[@]}" --results="$work/plan" --no-report --output markdown >"$work/check.md" || code=$?
else
  echo "This only removes earlier advice for containers that are gone." >"$work/check.md"
fi

# Prints the whole lines among the first 30,000 bytes of a file. GitHub takes 65,536 characters in all.
shortened() {
  if (($(wc -c <"$1") > 30000)); then head -c 30000 "$1" | sed '$d'; else cat "$1"; fi
}
{
  shortened "$work/check.md"
  echo
  # The answer of tune is only in the log, since its saving is that of all advice, merged or not.
  if grep -e "^warning: " -e "^edited: " "$work/log" >"$work/merged"; then
    sed 's/^edited: //; s/^/    /' "$work/merged" >"$work/listed"
    shortened "$work/listed"
  fi
  printf '\n[The reasons for this advice are in the log](%s)\n' "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/actions/runs/$GITHUB_RUN_ID"
} >"$work/body.md"
cat "$work/body.md" >>"$GITHUB_STEP_SUMMARY"
if ((code != 0)); then fail "The advice is not proposed, because its check ended with exit code $code." "$code"; fi

git switch --quiet --detach
git commit --quiet --message "$title" -- "${paths[@]}"
# A push of the same files would dismiss the approvals.
if [[ -z $pushed || -z $open ]] || ! git diff --quiet "$pushed" HEAD -- "${paths[@]}"; then
  git push --quiet --force-with-lease="refs/heads/$BRANCH:$pushed" origin "HEAD:refs/heads/$BRANCH"
fi
if [[ -n $open ]]; then
  gh api "$pulls/$open" --silent --method PATCH --field "body=@$work/body.md"
else
  gh api "$pulls" --silent --method POST --field "body=@$work/body.md" --raw-field "title=$title" \
    --raw-field "head=$BRANCH" --raw-field "base=$base"
fi
