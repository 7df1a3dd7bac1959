// SPDX-License-Identifier: Apache-2.0
//
// `firn etcd export` saves a snapshot that etcd can restore.
#include <cstdio>

#include "base/check.h"
#include "cli/commands/commands.h"
#include "cli/common/atomic_file.h"
#include "cli/common/command_line.h"
#include "cli/store/etcd_command.h"
#include "etcd/rpc.pb.h"
#include "firn/result.h"

namespace firn::cli {

void AddEtcdExportCommand(const Command& parent) {
  const Command command = parent.Add("export", "Save a snapshot that etcd can restore");
  const auto& path = command.Required("FILE", "Output file");
  const bool& force = command.Flag("--force", "Overwrite an existing file");
  RunLoggedIn(command, std::chrono::hours(1), [&](EtcdConnection& connection) -> Result<int> {
    FIRN_TRY_ASSIGN(AtomicFile file, AtomicFile::Begin(path, force));
    etcdserverpb::SnapshotResponse response;
    Result<void> appended;
    const Reply<Done> read = connection.ReadStream("/etcdserverpb.Maintenance/Snapshot",
                                                   etcdserverpb::SnapshotRequest(), response, [&] {
                                                     appended = file.Append(response.blob());
                                                     return appended.has_value();
                                                   });
    FIRN_TRY(read ? appended : AsError(read.error()));
    FIRN_TRY(file.Finish());
    std::printf("%s: revision %lld\n", path.c_str(),
                static_cast<long long>(response.header().revision()));
    return kOk;
  });
}

}  // namespace firn::cli
