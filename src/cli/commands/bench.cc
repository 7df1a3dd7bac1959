// SPDX-License-Identifier: Apache-2.0
//
// `firn bench` execs the benchmark program next to this executable.
#include <unistd.h>

#include <cerrno>

#include "base/check.h"
#include "cli/commands/commands.h"
#include "cli/common/child_process.h"
#include "cli/common/path_kind.h"
#include "cli/common/paths.h"
#include "env/posix_descriptor.h"

namespace firn::cli {

void AddBenchCommand(const Command& firn) {
  const Command bench =
      firn.Add("bench", "Benchmark against RocksDB and LevelDB, or etcd ('bench cluster')");
  bench.LeaveArgumentsUnparsed();
  bench.Run([bench]() -> Result<int> {
    FIRN_TRY_ASSIGN(const std::string self, OwnProgram());
    std::string program = SplitPath(self).directory + "/firn-bench";
    std::vector<std::string> arguments = bench.unparsed_arguments();
    // The benchmarks start their own stores. They would name a directory after a URL and its
    // secret.
    for (const std::string& argument : arguments) {
      const size_t equals = argument.starts_with("--") ? argument.find('=') : std::string::npos;
      FIRN_TRY(RejectCluster(equals == std::string::npos ? argument : argument.substr(equals + 1)));
    }
    if (!arguments.empty() && arguments.front() == "cluster") {
      program += "-cluster";
      arguments.erase(arguments.begin());
    }
    arguments.insert(arguments.begin(), "firn bench");
    ::execv(program.c_str(), MakeArgv(arguments).data());
    Error error = posix::SystemError("run", program, errno);
    error.context += " (build it with ./dev build release)";
    return error;
  });
}

}  // namespace firn::cli
