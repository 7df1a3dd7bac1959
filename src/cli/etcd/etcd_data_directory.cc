// SPDX-License-Identifier: Apache-2.0
//
// A node may also be in --data-dir itself, where `firn restore`, `firn recover` and earlier
// releases put it. It stays there until --force-new-cluster replaces it.
#include "cli/etcd/etcd_data_directory.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <memory>
#include <system_error>
#include <utility>

#include "base/check.h"
#include "cli/archive/recorded_store.h"
#include "cli/common/new_cluster.h"
#include "cli/common/path_kind.h"
#include "cluster/member/node_keys.h"
#include "cluster/membership/standing_files.h"
#include "cluster/takeover/bolt_file.h"
#include "cluster/takeover/etcd_directory.h"
#include "cluster/takeover/member_folder.h"
#include "cluster/takeover/origin_file.h"
#include "env/posix_file_system.h"
#include "net/log.h"
#include "replica/log/unsynced_marker.h"
#include "replica/node/recovery.h"

namespace firn::cli {

namespace {

bool PathExists(const std::string& path) { return ::access(path.c_str(), F_OK) == 0; }

// IDENTITY goes last, so that a retry still recognizes the node. Other programs' files stay.
Result<void> RemoveNodeAmongOtherFiles(const std::string& directory) {
  FIRN_TRY_ASSIGN(const auto names, PosixFileSystem()->List(directory));
  for (const std::string& name : names) {
    if (IsStoreOrLog(name) || name == kRecoveredFileName || name == kJoinFileName ||
        name == cluster::kFirstStartFileName || name == cluster::kClaimFileName ||
        name == cluster::kFenceFileName || name == cluster::kNodeKeyFileName ||
        name.starts_with(kUnsyncedMarkPrefix)) {
      FIRN_TRY(cluster::RemoveTree(JoinPath(directory, name)));
    }
  }
  return cluster::RemoveTree(JoinPath(directory, kIdentityFileName));
}

class DataDirectory {
 public:
  DataDirectory(const EtcdDataFlags& flags, server::Config& config)
      : flags_(flags), config_(config) {}

  Result<posix::Descriptor> Prepare();

 private:
  Result<void> Lock();
  Result<void> FinishReplacement();
  Result<void> PrepareNewNode();
  Result<void> CheckEtcdHasNotRun() const;
  void RepairOrigin(cluster::Origin origin) const;
  Result<void> ForceNewCluster();

  const EtcdDataFlags& flags_;
  server::Config& config_;
  const std::string top_ = config_.data;
  const std::string member_ = cluster::MemberFolderIn(top_);
  const std::string node_ = cluster::NodeDirectoryIn(member_);
  const std::string replacement_ = node_ + ".new";
  const std::string database_ = cluster::EtcdDatabaseIn(member_);
  const std::string forced_ = JoinPath(node_, kForcedFileName);
  posix::Descriptor lock_;
};

Result<posix::Descriptor> DataDirectory::Prepare() {
  using enum PathKind;
  FIRN_TRY(RequireTarget(top_, {kNode, kUnfinishedNode, kEtcd, kOtherDirectory}));
  if (PathExists(member_)) {
    FIRN_TRY(Lock());
    FIRN_TRY(FinishReplacement());
    FIRN_TRY(cluster::RemoveTree(cluster::DraftOf(node_)));
  }
  FIRN_TRY_ASSIGN(const PathKind kind, RecognizePath(top_));
  const bool is_on_top = kind == kNode || kind == kUnfinishedNode;
  if (is_on_top && PathExists(node_)) {
    return Error{ErrorCode::kConflict,
                 top_ + " and " + node_ + " both hold a node: move the outdated one's files away"};
  }
  config_.data = is_on_top ? top_ : node_;
  const Result<Identity> identity = IdentifyNode(NewNodeSetup(config_.data));
  // Only a complete node gets into member/firn with RECOVERED.
  if (identity || identity.error().code != ErrorCode::kNotFound ||
      PathExists(JoinPath(config_.data, kRecoveredFileName))) {
    FIRN_TRY(CheckEtcdHasNotRun());
    FIRN_TRY(flags_.forces_new_cluster ? ForceNewCluster() : cluster::RemoveTree(forced_));
  } else {
    FIRN_TRY(is_on_top ? CheckEtcdHasNotRun() : PrepareNewNode());
  }
  return std::move(lock_);
}

// The node's own locks come too late for the steps here. Not every file system locks directories.
Result<void> DataDirectory::Lock() {
  if (lock_.valid()) {
    return {};
  }
  for (const std::string& directory : {top_, member_}) {
    if (!PathExists(directory)) {
      FIRN_TRY(PosixFileSystem()->CreateDirectory(directory));
    }
  }
  FIRN_TRY_ASSIGN(lock_, posix::OpenDescriptor("open", member_, O_RDONLY | O_DIRECTORY));
  if (::flock(lock_.get(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
    return Error{ErrorCode::kBusy, top_ + ": in use by a running node"};
  }
  return {};
}

Result<void> DataDirectory::FinishReplacement() {
  if (!PathExists(replacement_)) {
    return {};
  }
  FIRN_TRY_ASSIGN(const PathKind kind, RecognizePath(top_));
  FIRN_TRY(kind == PathKind::kNode ? RemoveNodeAmongOtherFiles(top_) : cluster::RemoveTree(node_));
  return cluster::RenameTree(replacement_, node_);
}

Result<void> DataDirectory::PrepareNewNode() {
  const auto logs = PosixFileSystem()->List(JoinPath(member_, "wal"));
  if (PathExists(database_) || (logs && !logs->empty())) {
    if (!config_.join.empty()) {
      return Error{ErrorCode::kConflict,
                   member_ + " holds etcd's data: move it away, or start without --firn-join"};
    }
    FIRN_TRY_ASSIGN(auto etcd, cluster::EtcdDirectory::Inspect(
                                   {member_, flags_.wal_directory, flags_.forces_new_cluster}));
    config_.etcd_directory = std::make_shared<cluster::EtcdDirectory>(std::move(etcd));
  }
  FIRN_TRY(Lock());
  if (!PathExists(node_)) {
    FIRN_TRY(PosixFileSystem()->CreateDirectory(node_));
  }
  for (const std::string_view name : {kOriginFileName, kOriginCopyFileName, kForcedFileName}) {
    FIRN_TRY(cluster::RemoveTree(JoinPath(node_, name)));
    FIRN_TRY(cluster::RemoveTree(JoinPath(node_, name) + ".new"));
  }
  return flags_.forces_new_cluster ? ReplaceFile(forced_, "") : Result<void>();
}

Result<void> DataDirectory::CheckEtcdHasNotRun() const {
  if (!PathExists(database_)) {
    return {};
  }
  const Result<cluster::BoltFile> file = cluster::BoltFile::Open(database_);
  const Result<std::string> fingerprint = file ? file->Fingerprint() : file.error();
  if (!fingerprint && fingerprint.error().code != ErrorCode::kCorruption) {
    return fingerprint.error();
  }
  const std::string discard = "move " + member_ + "/snap and " + member_ + "/wal away";
  const Result<cluster::Origin> origin = cluster::ReadOrigin(*PosixFileSystem(), config_.data);
  if (origin && !fingerprint) {  // Neither etcd nor a takeover could use this database.
    net::Log(net::LogLevel::kWarning, "etcd's former database is damaged",
             {{"why", fingerprint.error().context},
              {"advice", "Firn does not need it: check the disk, and " + discard}});
    return {};
  }
  if (origin && origin->fingerprint == *fingerprint) {
    RepairOrigin(*origin);
    return {};
  }
  const std::string path = JoinPath(config_.data, kOriginFileName);
  std::string what;
  if (origin) {
    what = database_ + " has changed since Firn started here: etcd has run, a snapshot was " +
           "restored, or that file" + (origin->has_checksum ? "" : " or " + path) + " is damaged";
  } else {
    what = (origin.error().code == ErrorCode::kNotFound ? path + " is missing"
                                                        : origin.error().context) +
           ", so Firn cannot tell whether " + database_ +
           " has changed since Firn started here, as it does if etcd has run or a snapshot was "
           "restored";
  }
  const std::string own = config_.data == top_ ? "all but `member` in " + top_ : node_;
  return Error{ErrorCode::kConflict,
               what + ". To keep Firn's data, " + discard +
                   " on this member. To keep etcd's instead, and lose every write that Firn has "
                   "taken, move " +
                   own + " away on every member"};
}

// A failure, as on a full disk, leaves it to the next start.
void DataDirectory::RepairOrigin(cluster::Origin origin) const {
  const bool had_checksum = std::exchange(origin.has_checksum, true);
  if (cluster::WriteOrigin(config_.data, origin).value_or(false) && had_checksum) {
    net::Log(net::LogLevel::kWarning, "repaired a damaged or missing file: check the disk",
             {{"what", JoinPath(config_.data, kOriginFileName) + " or its copy"}});
  }
}

// A flag that stays in the unit file must not drop the members that were added since.
Result<void> DataDirectory::ForceNewCluster() {
  if (PathExists(forced_)) {
    net::Log(net::LogLevel::kWarning, "ignoring",
             {{"what", "--force-new-cluster"},
              {"why", "the previous start had it too; to force again, start once without it"}});
    return {};
  }
  FIRN_TRY(Lock());
  NodeSetup draft = NewNodeSetup(cluster::DraftOf(node_));
  draft.engine = config_.engine;
  draft.environment.extended = config_.extended;
  // The key is read only if it is needed, because the server reads it too, perhaps from a pipe.
  const auto open_store = [this](const std::string& url) -> Result<std::shared_ptr<ObjectStore>> {
    encryption::OptionalKey key;
    if (!config_.archive.key_file.empty()) {
      FIRN_TRY_ASSIGN(key, encryption::Key::Read(config_.archive.key_file));
    }
    return OpenerOfRecordedStores(config_.data, config_.archive.url, key)(url);
  };
  FIRN_TRY_ASSIGN(auto recovery, Recovery::Begin(draft, config_.data, open_store));
  net::Log(net::LogLevel::kWarning, "forcing a new cluster of this member alone",
           {{"term", std::to_string(recovery->last().term.value)},
            {"index", std::to_string(recovery->last().index.value)},
            {"lost", "writes that never reached this member" +
                         (recovery->damage().empty() ? "" : "; " + recovery->damage())}});
  FIRN_TRY(recovery->Finish());
  recovery.reset();
  if (const auto origin = cluster::ReadOrigin(*PosixFileSystem(), config_.data)) {
    FIRN_TRY(cluster::WriteOrigin(draft.directory, *origin));
  }
  FIRN_TRY(ReplaceFile(JoinPath(draft.directory, kForcedFileName), ""));
  FIRN_TRY(cluster::RenameTree(draft.directory, replacement_));
  config_.data = node_;
  return FinishReplacement();
}

}  // namespace

Result<posix::Descriptor> PrepareEtcdDataDirectory(const EtcdDataFlags& flags,
                                                   server::Config& config) {
  std::error_code reported_later;
  std::filesystem::create_directories(posix::ParentOf(config.data), reported_later);
  return DataDirectory(flags, config).Prepare();
}

std::string NodeOfDataDirectory(const std::string& directory) {
  const std::string node = cluster::NodeDirectoryIn(cluster::MemberFolderIn(directory));
  return PathExists(node) ? node : directory;
}

}  // namespace firn::cli
