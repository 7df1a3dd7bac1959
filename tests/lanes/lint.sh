# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# Part of ./dev: the formatters and linters.

files() { # that match these patterns of git, committed or not
  local file
  git ls-files --cached --others --exclude-standard "$@" | while read -r file; do
    [ ! -f "$file" ] || printf '%s\n' "$file"
  done
}

sources() { files '*.cc' '*.h' 'tests/scenarios/*.c'; }

shell_scripts() {
  files '*.sh'
  git grep --untracked -nIE '^#!.*\b(ba)?sh\b' -- ':!*.sh' | awk -F: '$2 == 1 {print $1}'
}

readonly CRATES=(clients/rust bench/rust tests/scenarios/agents/rust)
readonly STATICCHECK=honnef.co/go/tools/cmd/staticcheck@v0.8.2
readonly ACTIONLINT=github.com/rhysd/actionlint/cmd/actionlint@v1.7.12

format_sources() {
  local crate
  cmd_setup
  sources | xargs clang-format-19 -i
  require_programs cargo go
  for crate in "${CRATES[@]}"; do (cd "$crate" && cargo fmt); done
  files '*.go' | xargs gofmt -w
}

lint_rust() ( # without the bundled codecs and the benchmark's rivals, which are slow to compile
  require_programs cargo
  export CARGO_TARGET_DIR=$PWD/build/rust/lint DOCS_RS=1 # With DOCS_RS, build.rs builds no library.
  for crate in "${CRATES[@]}"; do
    (cd "$crate" && cargo fmt --check &&
      cargo clippy --quiet --locked --all-targets --no-default-features \
        --features=firn/client,firn/s3 -- -D warnings)
  done
  rustfmt --check --config-path clients/rust tests/install/rows/rows.rs tests/install/bundled_codecs.rs
  cd clients/rust || exit
  RUSTDOCFLAGS='-D warnings' cargo doc --quiet --locked --no-deps --no-default-features --features=client,s3
)

check_go_stubs() { # generates them in a copy, and ignores the version of protoc in their headers
  local copy=build/go/stubs stubs=clients/go/firnv1
  rm -rf "$copy"
  mkdir -p "$copy"
  cp -r --parents proto "$stubs" "$copy"
  rm "$copy/$stubs"/*.pb.go
  "$copy/$stubs/generate.sh"
  diff -ru -I '^//.*protoc  *v[0-9]' "$stubs" "$copy/$stubs" ||
    fail "the Go stubs are out of date: run $stubs/generate.sh"
}

lint_go() (
  require_programs go
  unformatted=$(files '*.go' | xargs gofmt -l)
  [ -z "$unformatted" ] || fail "run ./dev fmt, which formats: $unformatted"
  programs=$PWD/build/go/bin
  GOBIN=$programs go install "$STATICCHECK"
  for module in $(files '*/go.mod'); do
    (cd "${module%/*}" && go vet ./... && "$programs/staticcheck" ./...) ||
      fail "correct the findings above, in ${module%/*}"
  done
  go -C clients/go mod tidy -diff || fail "run 'go mod tidy' in clients/go"
  check_go_stubs
)

lint_workflows() (
  require_programs go
  GOBIN=$PWD/build/go/bin go install "$ACTIONLINT"
  build/go/bin/actionlint
)

lint_python() {
  local programs
  files '*.py' | xargs python3 -m pyflakes
  mkdir -p build/mypy/messages
  protoc --proto_path=proto --pyi_out=build/mypy/messages proto/firn/v1/*.proto
  python3 -m mypy --strict # The package and packaging/, as pyproject.toml configures it.
  mapfile -t programs < <(
    files '*.py' ':!tests' ':!clients/python' ':!packaging'
    files tests/{coverage,defects,lanes,skips,tidy}/'*.py' | grep -vE '(_|/conf)test\.py$'
  )
  MYPYPATH=tests/tidy python3 -m mypy --config-file= --cache-dir build/mypy/programs \
    --ignore-missing-imports --explicit-package-bases --namespace-packages "${programs[@]}"
}

build_lint_headers() { # the generated and the precompiled ones, without the libraries of their targets
  local precompiled
  configure lint
  mapfile -t precompiled < <(ninja -C build/lint -t targets all | grep -o '^[^:]*/firn_precompiled_[^:]*\.pch')
  compile lint firn_proto_headers "${precompiled[@]}" >build/lint/headers.log ||
    { cat build/lint/headers.log; fail "cannot build the headers for clang-tidy"; }
}

lint() { # [--all]
  [ -e .git ] || fail "the checks need a git clone, and this folder has no .git"
  cmd_setup
  say "format"
  sources | xargs clang-format-19 --dry-run -Werror
  say "glossary, dependencies and docs"
  python3 tests/tidy/tidy.py
  say "site"
  cmd_docs
  say "shell"
  shell_scripts | xargs shellcheck
  say "Python"
  lint_python
  say "JavaScript"
  provide_node_modules
  npm --prefix clients/node run --silent lint
  npx --yes standard@17 src/server/status/page/*.js tests/install/rows/*.mjs tests/scenarios/agents/*.js
  say "Rust"
  lint_rust
  say "Go"
  lint_go
  say "workflows"
  lint_workflows
  say "clang-tidy"
  build_lint_headers
  python3 tests/tidy/clang_tidy.py "$@" build/lint
  [ "${1:-}" = --all ] || return 0
  say "each file alone"
  python3 tests/tidy/alone.py --all build/lint
}
