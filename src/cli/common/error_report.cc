// SPDX-License-Identifier: Apache-2.0
#include "cli/common/error_report.h"

#include <cstdio>

#include "base/descriptor_shortage.h"
#include "cli/common/exit_code.h"
#include "cli/common/notation.h"

namespace firn::cli {

namespace {

const char* RestoreAdvice(ErrorCode code) {
  switch (code) {
    case ErrorCode::kCorruption:
      return "nothing was restored; download the backup again, or use another one";
    case ErrorCode::kAlreadyExists: return "specify a new or empty directory";
    case ErrorCode::kNoSpace: return "nothing was restored; free disk space, or use another disk";
    case ErrorCode::kIo: return "nothing was restored; resolve the problem above and retry";
    case ErrorCode::kUnsupported: return "upgrade firn to the version that wrote the backup";
    default: return nullptr;
  }
}

const char* AdviceForCode(const std::string& command, ErrorCode code) {
  if (const char* advice = command == "restore" ? RestoreAdvice(code) : nullptr) {
    return advice;
  }
  const bool is_of_rocksdb = command == "import rocksdb";
  if ((code == ErrorCode::kIo && (is_of_rocksdb || command.starts_with("etcd "))) ||
      (code == ErrorCode::kUnsupported && command.starts_with("import "))) {
    return "resolve the problem above and retry";
  }
  if (command == "etcd serve" && code == ErrorCode::kCorruption) {
    return "if the cluster has other members, remove this one ('etcdctl member remove') and add it "
           "again with an empty --data-dir; if not, keep the directory and restore a snapshot";
  }
  if (command == "import leveldb" && code == ErrorCode::kCorruption) {
    return "restore the LevelDB database from a backup, or run LevelDB's RepairDB on a copy";
  }
  if ((command == "serve" || command == "verify (node)") && code == ErrorCode::kCorruption) {
    // Restoring an older copy would lose writes that this node has acknowledged.
    return "if the cluster has other voters, remove this member ('firn remove-member') and rejoin "
           "with an empty data directory; if not, keep the directory";
  }
  if (code == ErrorCode::kConflict && (command == "serve" || command == "etcd serve")) {
    return "resolve the problem above, then start the member again";
  }
  switch (code) {
    case ErrorCode::kInvalidArgument: return "correct the command and retry";
    case ErrorCode::kNotFound: return "check the path";
    case ErrorCode::kAlreadyExists: return "choose another path";
    case ErrorCode::kBusy: return "stop the process that is using it, or use another directory";
    case ErrorCode::kCorruption:
      return "restore the file from a checkpoint or backup, or salvage the data with 'firn repair'";
    case ErrorCode::kIo: return "check the system log for device errors, then retry";
    case ErrorCode::kNoSpace: return "free disk space and retry";
    case ErrorCode::kReadOnly: return "fix the original failure, then restart";
    case ErrorCode::kUnsupported: return "use the version of firn that wrote the file";
    case ErrorCode::kUnknownOutcome:
      return "run 'firn settle' with the write ID before you repeat the command";
    case ErrorCode::kSnapshotLost:
    case ErrorCode::kClosed:
    case ErrorCode::kConflict: return "retry the command";
    case ErrorCode::kUnavailable: return "check the object store and its credentials, then retry";
  }
  return "";
}

}  // namespace

std::string AdviceFor(const std::string& command, const Error& error) {
  if (IsOutOfDescriptors(error)) {
    return std::string(command == "restore" ? "nothing was restored; " : "") + kDescriptorShortage;
  }
  if (error.code == ErrorCode::kBusy && error.context.starts_with("listen on ")) {
    return "resolve the problem above and retry";  // Another directory would not help.
  }
  return AdviceForCode(command, error.code);
}

int Fail(const std::string& what, const Error& error) {
  std::fprintf(stderr, "firn %s: %s\nfirn %s: %s\n", what.c_str(),
               EscapeMessage(error.Describe()).c_str(), what.c_str(),
               AdviceFor(what, error).c_str());
  return kFailed;
}

}  // namespace firn::cli
