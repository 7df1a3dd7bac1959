// SPDX-License-Identifier: Apache-2.0
//
// `firn recover` creates a new cluster from a surviving node.
#include <unistd.h>

#include <cstdio>
#include <iostream>
#include <string>

#include "base/check.h"
#include "cli/archive/key_flag.h"
#include "cli/archive/recorded_store.h"
#include "cli/commands/commands.h"
#include "cli/common/command_line.h"
#include "cli/common/file_owner.h"
#include "cli/common/new_cluster.h"
#include "cli/common/path_kind.h"
#include "cli/common/paths.h"
#include "cli/common/progress_ticker.h"
#include "cli/etcd/etcd_data_directory.h"
#include "replica/node/recovery.h"

namespace firn::cli {

namespace {

void WarnOfDataLoss(const std::string& from, const Recovery& recovery) {
  std::fprintf(
      stderr,
      "%s: node %llu of cluster %s\n"
      "last entry: term %llu, index %llu\n"
      "Writes that never reached this node will be lost. Compare all survivors and choose the\n"
      "one with the highest term, then the highest index. Never restart any of the old nodes.\n",
      from.c_str(), static_cast<unsigned long long>(recovery.former().node.value),
      FormatId(recovery.former().cluster).c_str(),
      static_cast<unsigned long long>(recovery.last().term.value),
      static_cast<unsigned long long>(recovery.last().index.value));
  if (!recovery.damage().empty()) {
    std::fprintf(stderr, "This node is damaged, so its log may have gone further: %s\n",
                 recovery.damage().c_str());
  }
}

bool Confirm(const std::string& to) {
  std::fprintf(stderr, "Create a new cluster in %s? Type yes: ", to.c_str());
  std::string answer;
  std::getline(std::cin, answer);
  return answer == "yes";
}

}  // namespace

void AddRecoverCommand(const Command& firn) {
  const Command command =
      firn.Add("recover", "Create a new cluster from a survivor of quorum loss", R"(Examples:
  firn recover /var/lib/firn --to /var/lib/firn.new

Use this when a majority of the voters is permanently lost. Creates the first node of a new cluster
from one survivor's values, revisions and sessions, after reporting what may be lost and asking for
confirmation. DIR is not modified, and its node must be stopped. The target must be missing or
empty, and needs about as much space as DIR. Cold tables stay in the archive, and the new node
borrows them from there.

Exit codes: 0 success, 1 failure, 2 usage error or not confirmed.)");
  const auto& from = DirectoryArgument(command, "Data directory of the surviving node");
  const auto& to = command.Required("--to", "Data directory of the new node");
  const bool& yes = command.Flag("--yes", "Do not ask for confirmation");
  const std::string& archive =
      command.Option("--archive", "URL of the node's archive, for its cold tables");
  const KeyFlag& key_flag = command.New(KeyFlag(command));
  command.Run([&]() -> Result<int> {
    if (!yes && ::isatty(STDIN_FILENO) == 0) {
      std::fputs("firn recover: standard input is not a terminal; use --yes to confirm\n", stderr);
      return kUsage;
    }
    const std::string node = NodeOfDataDirectory(from);
    const std::string source = ResolvePath(node).string();
    const std::string target = ResolvePath(to).string();
    if (IsWithin(target, ResolvePath(from))) {
      return Error{ErrorCode::kInvalidArgument, to + ": the target must be outside " + from};
    }
    FIRN_TRY(RequireSource(node, PathKind::kNode));
    FIRN_TRY(RequireTarget(to, {PathKind::kUnfinishedNode}));
    const auto owner = IntendedOwner(to, from);
    FIRN_TRY_ASSIGN(const encryption::OptionalKey key, key_flag.Read());
    FIRN_TRY_ASSIGN(
        const auto recovery,
        Recovery::Begin(NewNodeSetup(target), source, OpenerOfRecordedStores(from, archive, key)));
    WarnOfDataLoss(from, *recovery);
    if (!yes && !Confirm(to)) {
      std::fputs("firn recover: aborted; nothing was changed\n", stderr);
      return kUsage;
    }
    FIRN_TRY_ASSIGN(const Identity identity,
                    WithProgress("copying", [&] { return recovery->Finish(); }));
    FIRN_TRY(TransferOwnership(target, owner));
    PrintNewCluster(to, identity, "",
                    recovery->has_peer_urls() ? FlagStyle::kEtcd : FlagStyle::kFirn);
    if (recovery->has_cold_tables()) {
      std::puts(
          "It borrows cold tables: add the old node's archive settings, and keep the old "
          "cluster's\n"
          "folders in the archive until 'firn status' shows an archive lag of 0.");
    }
    return kOk;
  });
}

}  // namespace firn::cli
