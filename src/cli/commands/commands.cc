// SPDX-License-Identifier: Apache-2.0
#include "cli/commands/commands.h"

#include <cinttypes>
#include <cstdio>

#include "cli/store/client_command.h"
#include "replica/types/command.h"

namespace firn::cli {

void AddClientCommands(const ClientRoot& root) {
  AddGetCommand(root);
  AddPutCommand(root);
  AddDelCommand(root);
  AddCasCommand(root);
  AddIncrementCommand(root);
  AddScanCommand(root);
  AddCountCommand(root);
  AddBatchCommand(root);
  AddWatchCommand(root);
  AddKeyspaceCommand(root);
  AddUserCommand(root);
  AddRoleCommand(root);
  AddAuthCommand(root);
  AddStatusCommand(root);
  AddMembersCommand(root);
  AddTransferCommand(root);
  AddAddMemberCommand(root);
  AddPromoteCommand(root);
  AddRemoveMemberCommand(root);
  AddDuCommand(root);
  AddTopCommand(root);
  AddSnapshotCommand(root);
  AddLevelsCommand(root);
  AddStatsCommand(root);
  AddFlushCommand(root);
  AddCompactCommand(root);
  AddBackupCommand(root);
  AddSettleCommand(root);
}

void DeclareProgram(const Command& firn, const char* commit) {
  static constexpr const char* kVersionLine = "firn " FIRN_VERSION;
  firn.AddVersionFlag(kVersionLine);
  firn.SetFooter(
      "Exit codes: 0 success, 1 failure, 2 usage error.\n"
      "Commands that work on keys or talk to a cluster have more codes; see 'firn help COMMAND'.");
  const auto& environment = firn.New<ClientEnvironment>();
  AddNodeCommand(firn);
  AddServeCommand(firn);
  AddConfigCommand(firn);
  AddInspectCommand(firn);
  AddVerifyCommand(firn);
  AddOpenCommand(firn);
  AddImportCommand(firn);
  AddRepairCommand(firn);
  AddRecoverCommand(firn);
  AddRestoreCommand(firn);
  AddArchiveCommand(firn);
  AddCertCommand(firn);
  AddEtcdCommand(firn);
  AddClientCommands({firn, environment});
  AddUndoCommand({firn, environment});
  AddShellCommand({firn, environment});
  AddLoadCommand({firn, environment});
  AddDumpCommand({firn, environment});
  AddDemoCommand(firn);
  AddBenchCommand(firn);
  firn.Add("version", "Print the version, the commit and the highest cluster level").Run([commit] {
    std::printf("%s (commit %s, cluster level %" PRIu64 ")\n", kVersionLine, commit, kClusterLevel);
    return kOk;
  });
  AddHelpCommand(firn);
}

}  // namespace firn::cli
