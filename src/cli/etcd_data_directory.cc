// SPDX-License-Identifier: Apache-2.0
#include "cli/etcd_data_directory.h"

#include <unistd.h>

#include "cli/go_flag_values.h"
#include "env/file_system.h"

namespace firn::cli {

Result<void> CheckEtcdDataDirectory(const std::string& directory, const EtcdDataFlags& flags) {
  const std::string member = JoinPath(directory, "member");
  if (::access(member.c_str(), F_OK) == 0) {
    return BadFlag(member +
                   " holds etcd's own data, which Firn cannot open in place: run `etcdctl "
                   "snapshot save FILE` against etcd, start Firn with an empty --data-dir, then "
                   "run `firn etcd import FILE`");
  }
  if (flags.forces_new_cluster) {
    return BadFlag(
        "--force-new-cluster is not supported: run `firn recover` on the data directory once, then "
        "start without this flag");
  }
  return {};
}

}  // namespace firn::cli
