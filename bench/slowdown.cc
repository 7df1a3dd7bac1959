// SPDX-License-Identifier: Apache-2.0
#include "slowdown.h"

#include <dlfcn.h>

#include "system.h"

namespace firn::bench {
namespace {

SlowdownState* FindSlowdown() {
  return static_cast<SlowdownState*>(::dlsym(RTLD_DEFAULT, "firn_bench_slowdown"));
}

}  // namespace

void PreloadSlowdown(Strings arguments) {
  if (FindSlowdown() != nullptr) {
    return;
  }
  const std::string module = SiblingProgram("firn-bench-slowdown.so");
  const char* const variable = std::getenv("LD_PRELOAD");
  const std::string others = variable != nullptr ? variable : "";
  Require(others.find(module) == std::string::npos,
          "cannot preload " + module + ": it must exist, at a path without spaces or colons");
  ::setenv("LD_PRELOAD", (others + " " + module).c_str(), 1);
  arguments.insert(arguments.begin(), "/proc/self/exe");
  Exec(std::move(arguments));
  throw std::runtime_error("cannot restart with " + module);
}

SlowdownState& LoadedSlowdown() { return *FindSlowdown(); }

}  // namespace firn::bench
