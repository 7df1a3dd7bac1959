// SPDX-License-Identifier: Apache-2.0
//
// The commands of `firn`. Each function declares one, and is defined in the file of the command's
// name. Results go to standard output, everything else to standard error.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "cli/common/command_line.h"

namespace firn::cli {

struct ClientRoot;

// Declares all commands. `commit` names the sources of this build, for `firn version`.
void DeclareProgram(const Command& firn, const char* commit);

void AddArchiveCommand(const Command& firn);
void AddBenchCommand(const Command& firn);
void AddCertCommand(const Command& firn);
void AddConfigCommand(const Command& firn);
void AddDemoCommand(const Command& firn);
void AddEtcdCommand(const Command& firn);
void AddImportCommand(const Command& firn);
void AddInspectCommand(const Command& firn);
void AddNodeCommand(const Command& firn);
void AddOpenCommand(const Command& firn);
void AddRecoverCommand(const Command& firn);
void AddRepairCommand(const Command& firn);
void AddRestoreCommand(const Command& firn);
void AddServeCommand(const Command& firn);
void AddVerifyCommand(const Command& firn);

// Also groups the commands in --help, so it must be added last.
void AddHelpCommand(const Command& firn);
// Turns `help COMMAND` into `COMMAND --help`.
void RewriteHelpRequest(std::vector<std::string>& arguments);

void AddImportLevelDBCommand(const Command& parent);
void AddImportRocksDBCommand(const Command& parent);

void AddEtcdExportCommand(const Command& parent);
void AddEtcdImportCommand(const Command& parent);
void AddEtcdServeCommand(const Command& parent);
void AddEtcdTokenCommand(const Command& parent);

// Runs `firn etcd serve` and returns its exit code, if the program's name or arguments ask for it.
// CLI11 cannot parse Go's syntax, so only a request for help is rewritten and left to the caller.
std::optional<int> RunIfEtcdServe(const std::string& program, std::vector<std::string>& arguments);

// The commands that talk to a cluster.
void AddAddMemberCommand(const ClientRoot& root);
void AddAuthCommand(const ClientRoot& root);
void AddBackupCommand(const ClientRoot& root);
void AddBatchCommand(const ClientRoot& root);
void AddCasCommand(const ClientRoot& root);
void AddIncrementCommand(const ClientRoot& root);
void AddCompactCommand(const ClientRoot& root);
void AddCountCommand(const ClientRoot& root);
void AddDelCommand(const ClientRoot& root);
void AddDuCommand(const ClientRoot& root);
void AddDumpCommand(const ClientRoot& root);
void AddFlushCommand(const ClientRoot& root);
void AddGetCommand(const ClientRoot& root);
void AddKeyspaceCommand(const ClientRoot& root);
void AddLevelsCommand(const ClientRoot& root);
void AddLoadCommand(const ClientRoot& root);
void AddMembersCommand(const ClientRoot& root);
void AddPromoteCommand(const ClientRoot& root);
void AddSettleCommand(const ClientRoot& root);
void AddPutCommand(const ClientRoot& root);
void AddRemoveMemberCommand(const ClientRoot& root);
void AddRoleCommand(const ClientRoot& root);
void AddScanCommand(const ClientRoot& root);
void AddShellCommand(const ClientRoot& root);
void AddSnapshotCommand(const ClientRoot& root);
void AddStatsCommand(const ClientRoot& root);
void AddStatusCommand(const ClientRoot& root);
void AddTopCommand(const ClientRoot& root);
void AddTransferCommand(const ClientRoot& root);
void AddUndoCommand(const ClientRoot& root);
void AddUserCommand(const ClientRoot& root);
void AddWatchCommand(const ClientRoot& root);

// All of these but dump, load, shell and undo.
void AddClientCommands(const ClientRoot& root);

}  // namespace firn::cli
