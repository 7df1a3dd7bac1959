// SPDX-License-Identifier: Apache-2.0
#include "cli/common/new_cluster.h"

#include <cstdio>
#include <string>

#include "base/random.h"
#include "env/posix_file_system.h"
#include "env/thread_scheduler.h"

namespace firn::cli {

NodeSetup NewNodeSetup(const std::string& directory) {
  NodeSetup setup;
  setup.environment = {
      .files = PosixFileSystem(), .scheduler = MakeThreadScheduler(), .seed = EntropySeed()};
  setup.directory = directory;
  return setup;
}

void PrintNewCluster(const std::string& directory, const Identity& identity,
                     const std::string& details, FlagStyle style) {
  std::printf("%s: node %llu, the first of cluster %s%s\n", directory.c_str(),
              static_cast<unsigned long long>(identity.node.value),
              FormatId(identity.cluster).c_str(), details.c_str());
  if (style == FlagStyle::kEtcd) {
    std::printf(
        "start it with its usual flags and this directory as --data-dir, then add the others with "
        "'etcdctl member add'\n");
  } else {
    std::printf(
        "start it with 'firn serve --data %s', then others with empty directories and --join with "
        "--bootstrap majority\n",
        directory.c_str());
  }
}

}  // namespace firn::cli
