#!/usr/bin/env bash
# Lints what isn't Rust, except the files in exempt.txt. Files that git doesn't track yet count, ignored ones don't.
# `ops/setup.sh --checks` installs the tools.
#
#   ops/lint/run.sh [--fix]    with --fix, ruff and ESLint repair what they can
set -euo pipefail
cd "$(dirname "$0")/../.."
fix=()
case ${1:-} in
    --fix) fix=(--fix) ;;
    "") ;;
    *)
        echo "usage: ops/lint/run.sh [--fix]" >&2
        exit 2
        ;;
esac
. ops/env.sh
failed=0

declare -A exempt
while read -r file; do
    [[ -n $file && $file != \#* ]] || continue
    exempt[$file]=1
    # Or a new file could take the place, and the exemption, of an old one.
    if [ ! -f "$file" ]; then
        echo "ops/lint/exempt.txt names $file, which is gone: write its new path there, or delete the line" >&2
        failed=1
    fi
done <ops/lint/exempt.txt

language() {
    local first=
    case $1 in
        *.py) echo python ;;
        *.sh) echo shell ;;
        *.ts | *.mts | *.cts | *.svelte) echo typescript ;;
        *)
            read -r -n 100 first <"$1" || true
            case $first in
                '#!'*python*) echo python ;;
                '#!'*[/\ ]sh | '#!'*[/\ ]sh\ * | '#!'*[/\ ][bd]ash*) echo shell ;;
            esac
            ;;
    esac
}

python=() typed=() shell=() typescript=()
while IFS= read -r -d '' file; do
    [[ -f $file && $file != *.rs && -z ${exempt[$file]:-} ]] || continue
    case $(language "$file") in
        python)
            python+=("$file")
            [[ /$file =~ /tests/|/test_[^/]*$|_test\.py$ ]] || typed+=("$file")
            ;;
        shell) shell+=("$file") ;;
        typescript) typescript+=("$file") ;;
    esac
done < <(git ls-files -z --cached --others --exclude-standard)
wait $! # fails if git did

venv=$HOLDFAST_TOOLS/lint/bin
if ((${#python[@]})); then
    "$venv/ruff" check --quiet --no-cache --config ops/lint/ruff.toml "${fix[@]}" "${python[@]}" || failed=1
fi
# One at a time, since scripts in different folders may have the same name. What they import may be exempt.
for file in "${typed[@]}"; do
    "$venv/mypy" --strict --follow-imports silent --no-error-summary --cache-dir target/mypy "$file" || failed=1
done
if ((${#shell[@]})); then
    shellcheck --external-sources "${shell[@]}" || failed=1
fi
if ((${#typescript[@]})); then
    # ESLint reads the API's types, which are generated.
    npm run --silent --prefix ops/web types >/dev/null
    ops/lint/node_modules/.bin/eslint --config ops/lint/eslint.config.js --max-warnings 0 "${fix[@]}" "${typescript[@]}" ||
        failed=1
fi
node ops/lint/verifier.js "${fix[@]}" || failed=1
exit $failed
