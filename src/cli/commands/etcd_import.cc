// SPDX-License-Identifier: Apache-2.0
//
// `firn etcd import` replays a snapshot of etcd into an empty cluster.
#include <cstdio>
#include <string>

#include "base/check.h"
#include "cli/commands/commands.h"
#include "cli/common/command_line.h"
#include "cli/store/etcd_command.h"
#include "cluster/takeover/snapshot_import.h"
#include "etcd/command.h"
#include "etcd/import.pb.h"
#include "firn/result.h"

namespace firn::cli {

namespace {

constexpr std::uint64_t kRevisionBumpMax = std::uint64_t{1} << 52;

cluster::ImportTarget ClusterAt(EtcdConnection& connection) {
  const auto propose = [&connection](const etcd::Command& command) -> Result<void> {
    v1::ImportRequest request;
    request.set_command(etcd::Encode(command));
    const auto response =
        connection.Write<v1::ImportResponse>("/firn.v1.EtcdService/Import", request);
    if (!response) {
      return AsError(response.error());
    }
    return response->refusal().empty() ? Result<void>()
                                       : Error{ErrorCode::kAlreadyExists, response->refusal()};
  };
  return {.apply = propose,
          .advice_on_size =
              "compact past it before taking the snapshot, or raise "
              "--etcd-request-max, then import into a new cluster"};
}

}  // namespace

void AddEtcdImportCommand(const Command& parent) {
  const Command command = parent.Add("import", "Import an etcd snapshot into an empty cluster");
  const auto& path = command.Required("FILE", "Snapshot file");
  const auto& revision_bump = command.Option<std::uint64_t>(
      "--bump-revision",
      "Skip this many revisions and mark the history as compacted; use it if "
      "clients have seen writes after the snapshot",
      0, InRange(std::uint64_t{0}, kRevisionBumpMax).Unlisted());
  RunLoggedIn(command, std::chrono::minutes(10), [&](EtcdConnection& connection) -> Result<int> {
    FIRN_TRY_ASSIGN(const auto snapshot, cluster::OpenSnapshot(path));
    FIRN_TRY_ASSIGN(const auto imported,
                    cluster::ImportSnapshot(snapshot, ClusterAt(connection), revision_bump));
    std::printf("%s: %llu changes up to revision %llu\n", path.c_str(),
                static_cast<unsigned long long>(imported.changes),
                static_cast<unsigned long long>(imported.revision));
    return kOk;
  });
}

}  // namespace firn::cli
