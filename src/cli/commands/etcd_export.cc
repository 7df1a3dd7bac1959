// SPDX-License-Identifier: Apache-2.0
//
// `firn etcd export` saves a snapshot that etcd can restore.
#include <optional>
#include <string>

#include "base/check.h"
#include "cli/commands/commands.h"
#include "cli/common/command_line.h"
#include "cli/common/command_output.h"
#include "cli/common/progress_ticker.h"
#include "cli/store/etcd_command.h"
#include "cli/store/plaintext_output.h"
#include "etcd/rpc.pb.h"
#include "firn/result.h"

namespace firn::cli {
namespace {

Result<void> RefuseFirnKeys(EtcdConnection& connection) {
  const Reply<std::optional<bool>> has_keys = connection.HasFirnKeys();
  if (!has_keys) {
    return AsError(has_keys.error());
  }
  if (!*has_keys) {
    return Error{ErrorCode::kInvalidArgument,
                 "cannot tell whether firn.v1 has keys, which a snapshot of etcd leaves out: the "
                 "server is etcd or an older node; --only-etcd skips this check"};
  }
  if (**has_keys) {
    return Error{ErrorCode::kInvalidArgument,
                 "firn.v1 has keys, which a snapshot of etcd leaves out: save all keys with 'firn "
                 "backup', or add --only-etcd"};
  }
  return {};
}

}  // namespace

void AddEtcdExportCommand(const Command& parent) {
  const Command command = parent.Add("export", "Save a snapshot that etcd can restore",
                                     R"(Examples:
  firn etcd export firn.db && etcdutl snapshot restore firn.db --data-dir new.etcd

The snapshot has etcd's keys, their history since the last compaction, leases, users and roles. It
has no alarms. It cannot hold the keys of firn.v1, so the export fails if there are any or the server
does not tell, unless you add --only-etcd. The node must serve etcd's API. If authentication is
enabled, log in with the root role.

The node scans the keys once, and then streams the snapshot without a temporary file. It needs
memory for each key, and keeps compacted history until the stream ends. The export fails if the node
waits a minute for memory or for the client.)");
  const auto& path = command.Required("FILE", "Output file, or - for standard output");
  const bool& force = command.Flag("--force", "Overwrite an existing file");
  const bool& omits_firn = command.Flag("--only-etcd", "Export even if firn.v1 has keys");
  RunLoggedIn(command, std::chrono::seconds(30), [&](EtcdConnection& connection) -> Result<int> {
    FIRN_TRY(omits_firn ? Result<void>() : RefuseFirnKeys(connection));
    FIRN_TRY_ASSIGN(CommandOutput file,
                    CommandOutput::Open(path, {.may_replace = force, .is_binary = true}));
    etcdserverpb::SnapshotResponse response;
    Result<void> appended;
    const Reply<Done> read = WithProgress("exporting", [&] {
      return connection.ReadStream("/etcdserverpb.Maintenance/Snapshot",
                                   etcdserverpb::SnapshotRequest(), response, [&] {
                                     appended = file.Append(response.blob());
                                     return appended.has_value();
                                   });
    });
    FIRN_TRY(read ? appended : AsError(read.error()));
    FIRN_TRY(file.Finish());
    file.PrintSummary(path + ": revision " + std::to_string(response.header().revision()) + "\n");
    if (const auto warning = PlaintextFile{path, connection.HasArchiveKey()}.Warning()) {
      PrintWarning("etcd export", *warning);
    }
    return kOk;
  });
  command.argument("--timeout")
      .Help("Timeout in seconds for each response [wait while the node responds]");
}

}  // namespace firn::cli
