#!/usr/bin/env bash
# Makes one mutation of the sources at a time and asks the tests to notice it.
#
#   Tests/Mutants/run.sh              all of them
#   Tests/Mutants/run.sh codec …      those whose title begins with one of the words
#   Tests/Mutants/run.sh --share 3/7  the third of seven shares; a mutant's title decides its share
#   Tests/Mutants/run.sh --check      builds nothing, and only checks that all of them apply
#
# Works on a copy of the tracked files. All mutations are compiled into it at once, each behind a
# test for its number, so that one build serves many; a run wakes one of them (instrument.pl).
# The build is a release build of the modules up to Broker, so the tests run as in `make test`.
# Each processor runs one mutant at a time. Those that simulations notice come last.
# Ends with status 1 if a mutant survives, no longer applies or does not build.
# A timeout is a failure too, unless the list says that the mutant hangs.
# APUS_MUTANTS_DIR keeps the copy (and its build) for the next run.
set -uo pipefail
cd "$(dirname "$0")/../.."
list=Tests/Mutants/mutants
[ "${1:-}" != --check ] || exec perl Tests/Mutants/instrument.pl --check "$list" .
share=1 shares=1
if [ "${1:-}" = --share ]; then
    IFS=/ read -r share shares <<<"${2:-}"
    if ! [[ ${2:-} =~ ^[1-9][0-9]*/[1-9][0-9]*$ ]] || ((share > shares)); then
        echo "--share needs a share and the number of shares, such as 3/7" >&2
        exit 2
    fi
    shift 2
fi
copy="${APUS_MUTANTS_DIR:-$(mktemp -d)}"
[ -n "${APUS_MUTANTS_DIR:-}" ] || trap 'rm -rf "$copy"' EXIT
limit=180 # seconds for the tests of one mutant: an endless loop is noticed too
simulation_limit=900 # the same for seeds, dozens of which take minutes on a slow machine
begin=$SECONDS

# A fresh copy beside the last one: a file that has not changed keeps its time, and its object.
rm -rf "$copy/fresh"
mkdir -p "$copy/tree" "$copy/fresh"
git ls-files -z | tar --null -T - -cf - | tar -xf - -C "$copy/fresh"
perl Tests/Mutants/instrument.pl "$list" "$copy/fresh" >"$copy/mutants" || exit 1
perl -MFile::Find -MFile::Compare -MFile::Copy -MFile::Path -e '
    my ($fresh, $tree) = @ARGV;
    find({ no_chdir => 1, wanted => sub {
        return unless -f;
        my $to = $_ =~ s/^\Q$fresh\E/$tree/r;
        return if -e $to && compare($_, $to) == 0;
        mkpath($to =~ s{/[^/]*\z}{}r);
        copy($_, $to) or die "$to: $!\n";
    } }, $fresh);
    find({ no_chdir => 1, wanted => sub {
        if (-d && m{/\.build\z}) { $File::Find::prune = 1; return }
        my $from = $_ =~ s/^\Q$tree\E/$fresh/r;
        unlink if -f && !-e $from;
    } }, $tree);
' "$copy/fresh" "$copy/tree" || exit 1
rm -rf "$copy/fresh"

export SWIFT_BACKTRACE=enable=no # many mutants break an invariant, and a backtrace takes seconds
unset APUS_STRICT APUS_MUTANT # a mutant may leave code without use
words=("$@")

is_wanted() { # title
    [ ${#words[@]} = 0 ] && return 0
    local word
    for word in "${words[@]}"; do case "$1" in "$word"*) return 0 ;; esac; done
    return 1
}

# Runs what one line of "by" names: filters of test suites, or "simulate SEED COUNT", or
# "simulate-ranges SEED COUNT [NODES]".
try() { # log by
    local log=$1 arguments=() word tests
    shift
    if [[ $1 = simulate* ]]; then
        (cd "$copy/tree" && LC_ALL=C exec timeout --verbose --kill-after 1 "$simulation_limit" \
            .build/release/"$@") >"$log" 2>&1
        return
    fi
    for word in "$@"; do arguments+=(--filter "$word"); done
    : >"$log"
    (cd "$copy/tree" && LC_ALL=C exec timeout --verbose --kill-after 1 "$limit" \
        .build/release/apusPackageTests.xctest --testing-library swift-testing "${arguments[@]}") >>"$log" 2>&1 &
    tests=$!
    # The first failure decides. The remaining tests might each wait for a timeout.
    while kill -0 "$tests" 2>/dev/null; do
        if grep -q 'recorded an issue' "$log"; then kill "$tests" 2>/dev/null; fi
        sleep 0.2
    done
    wait "$tests" 2>/dev/null || return
    # A filter that finds nothing proves nothing.
    ! grep -qE 'with 0 tests|No matching test cases' "$log"
}

# Tests that fail without a mutation prove nothing: what they were to notice stays untried.
try_unmutated() { # by
    local log="$copy/logs/${1//[^A-Za-z0-9]/-}"
    # shellcheck disable=SC2086
    try "$log" $1 && return
    [ $? != 124 ] || echo "  timed out" >>"$log"
    echo "FAILS WITHOUT ANY MUTATION: $1"
    grep -E '✘|^  ' "$log" | head -5
    echo "$1" >>"$copy/broken"
}

try_mutant() { # a line of the list
    local number by hangs title verdict=untried start=$SECONDS
    IFS=$'\t' read -r number by hangs title <<<"$1"
    if ! grep -qFx "$by" "$copy/broken"; then
        # shellcheck disable=SC2086
        APUS_MUTANT=$number try "$copy/logs/$number" $by 2>/dev/null
        case $? in
        0) verdict=SURVIVED ;;
        *) verdict=caught ;;
        esac
        # The status cannot tell: it is 137, as for a crash, if the program ignored SIGTERM.
        if grep -q 'timeout: sending signal' "$copy/logs/$number" &&
            ! grep -q 'recorded an issue' "$copy/logs/$number"; then
            if [ "$hangs" = 1 ]; then verdict=hangs; else verdict=TIMEOUT; fi
        fi
    fi
    printf '%-9s %4d s  %s\n' "$verdict" $((SECONDS - start)) "$title" | tee -a "$copy/verdicts"
}

for_each_line() { # function
    xargs -r -d '\n' -n 1 -P "$(nproc)" bash -c "$1 \"\$0\""
}

stage() { # list
    cut -f 2 "$1" | sort -u | for_each_line try_unmutated
    echo "tried without mutations; $((SECONDS - begin)) s"
    for_each_line try_mutant <"$1"
}

while IFS=$'\t' read -r number by hangs title; do
    ((number % shares == share - 1)) || continue
    is_wanted "$title" && printf '%s\t%s\t%s\t%s\n' "$number" "$by" "$hangs" "$title"
done <"$copy/mutants" >"$copy/wanted"
grep -vP '^\d+\tsimulate' "$copy/wanted" >"$copy/tested"
grep -P '^\d+\tsimulate' "$copy/wanted" >"$copy/simulated"

# A build that is kept has the modules of all mutants, so that it serves any choice of them.
built=$copy/wanted
[ -z "${APUS_MUTANTS_DIR:-}" ] || built=$copy/mutants
modules="$(cut -f 2 "$built" | sed -E 's/^(simulate[a-z-]*) .*/\1/' | tr ' ' '\n' |
    grep -oE '^([A-Z][A-Za-z]*|simulate[a-z-]*)' | sort -u | xargs)"
# APUS_TESTS omits the fuzz slices unless it names `fuzz`, and they detect some mutants.
for module in $modules; do
    if grep -rqsx 'import fuzz' "$copy/tree/Tests/$module"; then
        modules+=" fuzz"
        break
    fi
done
echo "building $modules"
(cd "$copy/tree" && APUS_TESTS="$modules" make -o deps build-tests >"$copy/build.log" 2>&1) || {
    grep -m 5 -A 3 'error:' "$copy/build.log"
    exit 1
}

# A test that is ended early leaves its files behind.
export TMPDIR=$copy/tmp
rm -rf "$TMPDIR" "$copy/logs"
mkdir "$TMPDIR" "$copy/logs"
: >"$copy/broken"
: >"$copy/verdicts"
export copy limit simulation_limit
export -f try try_unmutated try_mutant
stage "$copy/tested"
stage "$copy/simulated"
caught=$(grep -cE '^(caught|hangs)' "$copy/verdicts") total=$(wc -l <"$copy/wanted")
echo "mutants: $caught of $total caught, in $((SECONDS - begin)) s"
[ "$caught" = "$total" ] && [ "$total" -gt 0 ]
