# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# Part of ./dev: gets the programs that tests need besides the packages of ./dev setup.

# The toolchains come from PATH, because Debian's are too old. Each has its name and oldest version.
declare -A TOOLCHAINS=(
  [g++]='GCC 16' [cmake]='CMake 4.4' [python3]='Python 3.15' [go]='Go 1.27' [cargo]='Rust 1.100'
  [node]='Node.js 26' [javac]='Java 25' [mvn]='Maven 3.10'
)
readonly TOOLCHAINS_PAGE='(docs/reference/platforms.md#toolchains)'

export PATH=$PATH:$PWD/build/etcd/usr/bin:$PWD/build/proxies/usr/sbin
export PATH=$PATH:$PWD/build/minio/bin:$PWD/build/weed/bin:$PWD/build/helm/bin

require_programs() { # of TOOLCHAINS: fails unless the first of each name on PATH is recent enough
  local program needed path said
  for program; do
    needed=${TOOLCHAINS[$program]}
    path=$(command -v "$program") || fail "this command needs $needed or later: install it, and put $program on PATH $TOOLCHAINS_PAGE"
    said=$("$program" --version 2>/dev/null || "$program" version 2>&1) || fail "$path does not run: $said"
    [[ $said =~ [0-9]+([.][0-9]+)+|[0-9]+$ ]] || fail "$path does not say its version: $said"
    printf '%s\n' "${needed#* }" "${BASH_REMATCH[0]}" | sort -CV ||
      fail "this command needs $needed or later, but $path is ${BASH_REMATCH[0]}: put a newer one first on PATH $TOOLCHAINS_PAGE"
  done
}

provide_python() { # GROUP: installs that dependency group of pyproject.toml in build/python, first on PATH
  local folder=$PWD/build/python origin
  require_programs python3
  # An environment works only in its own place, and only with the interpreter that made it.
  origin="$folder $(python3 --version)"
  if ! [ -x "$folder/bin/python3" ] || ! grep -qsxF "$origin" "$folder/origin"; then
    rm -rf "$folder"
    hash -r
    python3 -m venv "$folder"
    echo "$origin" >"$folder/origin"
  fi
  PATH=$folder/bin:$PATH
  [ "$folder/$1.installed" -nt pyproject.toml ] && return
  say "installing Python's packages"
  # The drop-in for LevelDB needs a plyvel that links the system's library.
  python3 -m pip install --quiet --no-binary plyvel --group "$1"
  touch "$folder/$1.installed"
}

provide_program() { # PROGRAM PACKAGE...: installs the packages unless PATH has the program
  command -v "$1" >/dev/null || install_packages "${@:2}"
}

# Tests compare with etcd. Installing its packages would start a service.
unpack_etcd() {
  command -v etcd >/dev/null && command -v etcdctl >/dev/null && return 0
  unpack_packages build/etcd etcd-server etcd-client
}

# Installing these would start services too, so only their libraries are installed.
unpack_proxies() {
  install_packages liblua5.3-0 libopentracing-c-wrapper0 libpcre2-8-0
  command -v haproxy >/dev/null && command -v nginx >/dev/null && return 0
  unpack_packages build/proxies haproxy nginx
}

# Runs apt-get in a new folder, with lists of its own, to leave the host's alone.
download_from_debian() { # FOLDER TYPE ARGUMENT...: TYPE begins a line of sources.list
  local folder=$1
  rm -rf "$folder"
  mkdir -p "$folder/lists/partial"
  apt-get indextargets --format "$2 \$(REPO_URI) \$(RELEASE) \$(COMPONENT)" \
    'Identifier: Packages' 'Origin: Debian' 'Component: main' | sort -u >"$folder/sources.list"
  local apt=(apt-get -qq -o Dir::Etc::SourceList="$folder/sources.list" -o Dir::Etc::SourceParts=-
    -o Dir::State::Lists="$folder/lists" -o Dir::Cache="$folder")
  (cd "$folder" && "${apt[@]}" update && "${apt[@]}" "${@:3}")
}

# Patroni's suite is only in its source package.
provide_patroni() {
  local folder=$PWD/build/patroni
  [ ! -d "${FIRN_PATRONI:-$folder/unpatched}" ] || return 0
  say "downloading Patroni's sources"
  if download_from_debian "$folder" deb-src source --download-only patroni; then
    # Debian's patches make the suite start an installed Patroni instead of these sources.
    dpkg-source --skip-patches --extract "$folder"/patroni_*.dsc "$folder/unpatched"
  else
    skip "cannot download Debian's source package of Patroni: set FIRN_PATRONI to its sources"
  fi
}

provide_from_conda() { # NAME PACKAGE: installs it in build/NAME
  compgen -G "build/$1/conda-meta/${2%=*}-*.json" >/dev/null && return 0
  say "installing $2"
  micromamba create -y -p "$PWD/build/$1" -c conda-forge "$2" >/dev/null # --quiet would hide errors too.
}

# Debian lacks MinIO, SeaweedFS and Helm. Without micromamba, their tests skip.
provide_conda_program() { # PROGRAM PACKAGE
  command -v "$1" >/dev/null && return 0
  command -v micromamba >/dev/null || return 0
  provide_from_conda "$@"
}

provide_node_modules() { # the headers for the Node.js module, and its test runner
  require_programs node
  [ clients/node/node_modules -nt clients/node/package.json ] && return
  (cd clients/node && npm install --include=dev --ignore-scripts --no-audit --no-fund --loglevel=error)
  touch clients/node/node_modules
}

provide_test_programs() { # all that the quick tests need
  require_programs g++ cmake python3 node cargo
  install_packages "${TEST_PACKAGES[@]}"
  provide_python test
  provide_llhttp
  unpack_etcd
  provide_node_modules
}

provide_lane_programs() { # what most lanes need besides
  require_programs go
  cmd_setup
  provide_test_programs
}
