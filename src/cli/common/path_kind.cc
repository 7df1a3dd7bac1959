// SPDX-License-Identifier: Apache-2.0
#include "cli/common/path_kind.h"

#include <algorithm>
#include <filesystem>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "archive/restore/restore_directory.h"
#include "base/check.h"
#include "cli/common/paths.h"
#include "db/directory/directory.h"
#include "db/directory/directory_format.h"
#include "db/directory/location.h"
#include "db/version/manifest.h"
#include "env/posix_descriptor.h"
#include "env/posix_file_system.h"
#include "env/url.h"
#include "replica/backup/backup_format.h"
#include "replica/log/vote_file.h"
#include "replica/node/node_directory.h"
#include "replica/types/identity.h"
#include "wal/wal_file_name.h"

namespace firn::cli {
namespace {

bool IsNumbered(std::string_view name, std::string_view prefix) {
  return name.size() > prefix.size() && name.starts_with(prefix) &&
         name.find_first_not_of("0123456789", prefix.size()) == std::string_view::npos;
}

// A directory's entries, without the ignored ones. An unreadable path has none.
class Listing {
 public:
  explicit Listing(std::string path) : path_(std::move(path)), listed_(files_.List(path_)) {
    if (listed_) {
      names_ = *listed_;
      std::erase_if(names_, IsIgnoredEntry);
    }
  }

  Result<PathKind> Kind() const {
    FIRN_TRY(listed_);
    if (names_.empty()) {
      return PathKind::kEmpty;
    }
    if (Unexpected().empty()) {
      return PathKind::kUnfinishedNode;
    }
    if (IsNode()) {
      return PathKind::kNode;
    }
    switch (FormatOf(files_, path_, names_)) {
      case DirectoryFormat::kFirn: return PathKind::kDatabase;
      case DirectoryFormat::kLevelDB: return PathKind::kLevelDB;
      case DirectoryFormat::kRocksDB: return PathKind::kRocksDB;
      case DirectoryFormat::kNone: break;
    }
    if (const Listing member = Below("member");
        member.Has("snap") || member.Has("wal") || member.Has("firn")) {
      return PathKind::kEtcd;
    }
    if (std::ranges::all_of(names_, [this](const auto& name) { return IsDemoNode(name); })) {
      return PathKind::kDemo;
    }
    return HasBackup() ? PathKind::kBackupFolder : PathKind::kOtherDirectory;
  }

  // Returns the first entry that is not left over from an unfinished node, or "".
  std::string Unexpected() const {
    const auto found =
        std::ranges::find_if_not(names_, [this](const auto& name) { return IsLeftover(name); });
    return found == names_.end() ? "" : *found;
  }

 private:
  Listing Below(std::string_view name) const { return Listing(JoinPath(path_, name)); }
  bool Has(std::string_view name) const { return std::ranges::count(names_, name) > 0; }
  bool IsDatabase() const { return FormatOf(files_, path_, names_) == DirectoryFormat::kFirn; }

  bool IsNode() const { return IsNodeDirectory(files_, path_, names_); }

  bool HasBackup() const {
    return std::ranges::any_of(names_, [this](const std::string& name) {
      return IsNumbered(name, "") && Below(name).IsDatabase();
    });
  }

  // A crash may leave the file without content.
  bool IsMarker(const std::string& name, std::string_view text) const {
    std::string head(text.size(), '\0');
    const auto file = files_.OpenReadable(JoinPath(path_, name));
    return file && (*file)->Read(0, head) &&
           (head == text || head.find_first_not_of('\0') == std::string::npos);
  }

  // The next attempt deletes these entries, so their names are not evidence enough.
  bool IsLeftover(const std::string& name) const {
    if (name == kJoinFileName || name == std::string(kJoinFileName) + ".new") {
      return IsMarker(name, "directory ");
    }
    if (name == kRecoveredFileName) {
      return IsMarker(name, "of cluster ");
    }
    if (name == kIdentityFileName) {
      return Has(kRecoveredFileName) && IsMarker(name, std::string(1, '\0'));
    }
    if (name != "raft" && name != "store-1") {
      return false;
    }
    const Listing inner = Below(name);
    const auto is_segment = [](const auto& file) { return ParseWalFileName(file).has_value(); };
    if (name == "store-1" && std::ranges::any_of(inner.names_, is_segment)) {
      return false;  // Only an embedded database has a log of its own.
    }
    const auto is_manifest = [](const auto& file) { return ParseManifestName(file).has_value(); };
    return inner.listed_ && (inner.IsDatabase() || inner.Has(RestoreDirectory::kStagingName) ||
                             std::ranges::all_of(inner.names_, is_manifest));
  }

  bool IsDemoNode(const std::string& name) const {
    if (!IsNumbered(name, "node")) {
      return false;
    }
    const Listing node = Below(name);
    const Listing data = node.Below("data");
    return data.listed_ && (data.IsNode() || data.Unexpected().empty());
  }

  FileSystem& files_ = *PosixFileSystem();
  const std::string path_;
  const Result<std::vector<std::string>> listed_;
  std::vector<std::string> names_;
};

constexpr std::size_t kBoltMagicOffset = 16;
constexpr std::string_view kBoltMagic = "\xed\xda\x0c\xed";

Result<PathKind> KindOfFile(const std::string& path) {
  std::string head(kBoltMagicOffset + kBoltMagic.size(), '\0');
  FIRN_TRY_ASSIGN(const auto file, PosixFileSystem()->OpenReadable(path));
  FIRN_TRY(file->Read(0, head));
  return head.starts_with(kBackupMagic) ? PathKind::kBackupFile
         : IsEtcdSnapshot(head)         ? PathKind::kEtcdSnapshot
                                        : PathKind::kOtherFile;
}

// Says what the path is and, if Firn can use it, with which command.
const char* DescribeKind(PathKind kind) {
  switch (kind) {
    case PathKind::kMissing: return "does not exist";
    case PathKind::kEmpty: return "is empty";
    case PathKind::kDatabase: return "is an embedded Firn database, which 'firn open' reads";
    case PathKind::kBackupFolder: return "is a folder of backups, each of which is a database";
    case PathKind::kNode:
      return "is a node's data directory, whose keys the running node serves (see --endpoints)";
    case PathKind::kUnfinishedNode: return "is a node's data directory that was never completed";
    case PathKind::kDemo: return "holds the nodes of 'firn demo'";
    case PathKind::kLevelDB: return "is a LevelDB database, which 'firn import leveldb' migrates";
    case PathKind::kRocksDB: return "is a RocksDB database, which 'firn import rocksdb' copies";
    case PathKind::kEtcd:
      return "is laid out as etcd's data directory, which 'firn etcd serve --data-dir' runs on";
    case PathKind::kOtherDirectory: return "holds other files";
    case PathKind::kBackupFile: return "is a backup file, which 'firn restore' reads";
    case PathKind::kEtcdSnapshot: return "is an etcd snapshot, which 'firn restore' reads";
    case PathKind::kOtherFile: break;
  }
  return "is not a directory";
}

const char* DescribeAbsence(PathKind wanted, PathKind found) {
  switch (wanted) {
    case PathKind::kNode: return "not a node's data directory";
    case PathKind::kLevelDB: return "not a LevelDB database";
    default: break;
  }
  switch (found) {
    case PathKind::kMissing: return "no such database";
    case PathKind::kNode:
    case PathKind::kDemo:
    case PathKind::kEtcd: return "not an embedded database";
    default: return "no database found";
  }
}

}  // namespace

bool IsEtcdSnapshot(std::string_view head) {
  return head.size() >= kBoltMagicOffset && head.substr(kBoltMagicOffset).starts_with(kBoltMagic);
}

Result<void> RejectCluster(const std::string& location) {
  if (!IsClusterUrl(location)) {
    return {};
  }
  return Error{ErrorCode::kInvalidArgument,
               "expected a path, not a URL of a cluster, because this argument names files: a "
               "command that works on a cluster, such as 'firn backup FILE', 'firn dump FILE' or "
               "'firn load FILE', takes the URL as --endpoints"};
}

Result<PathKind> RecognizePath(const std::string& path) {
  FIRN_TRY(RejectCluster(path));
  FIRN_TRY(RequireLocalPath(*PosixFileSystem(), path));
  std::error_code error;
  switch (std::filesystem::status(path, error).type()) {
    case std::filesystem::file_type::not_found: return PathKind::kMissing;
    case std::filesystem::file_type::none: return posix::SystemError("open", path, error.value());
    case std::filesystem::file_type::directory: return Listing(path).Kind();
    case std::filesystem::file_type::regular: return KindOfFile(path);
    default: return PathKind::kOtherFile;  // Opening a pipe would block.
  }
}

Result<void> RequireSource(const std::string& path, PathKind wanted) {
  FIRN_TRY_ASSIGN(const PathKind kind, RecognizePath(path));
  if (kind == wanted) {
    return {};
  }
  return Error{ErrorCode::kNotFound,
               path + ": " + DescribeAbsence(wanted, kind) + ": it " + DescribeKind(kind)};
}

Result<std::string> FindTables(const std::string& path) {
  if (RecognizePath(path).value_or(PathKind::kMissing) != PathKind::kNode) {
    FIRN_TRY(RequireSource(path, PathKind::kDatabase));
    return path;
  }
  const NodeSetup node{.environment = {}, .directory = path, .engine = {}};
  const auto vote = VoteFile::Open(*PosixFileSystem(), LogPath(node));
  if (!vote) {
    return Error{ErrorCode::kInvalidArgument,
                 vote.error().context + "; name the node's store, such as store-1"};
  }
  return StorePath(node, (*vote)->record().store);
}

Result<void> RequireTarget(const std::string& path, std::initializer_list<PathKind> reusable) {
  FIRN_TRY_ASSIGN(const PathKind kind, RecognizePath(path));
  if (kind == PathKind::kMissing || kind == PathKind::kEmpty ||
      std::ranges::count(reusable, kind) > 0) {
    return RejectNestedDatabase(path);
  }
  return Error{ErrorCode::kAlreadyExists, kind == PathKind::kOtherDirectory
                                              ? JoinPath(path, Listing(path).Unexpected()) +
                                                    ": unexpected file; use an empty directory"
                                              : path + " " + DescribeKind(kind)};
}

Result<void> RejectOtherProducts(const std::string& directory) {
  const PathKind kind = RecognizePath(directory).value_or(PathKind::kOtherDirectory);
  if (kind == PathKind::kLevelDB || kind == PathKind::kRocksDB || kind == PathKind::kEtcd) {
    return Error{ErrorCode::kInvalidArgument, directory + " " + DescribeKind(kind)};
  }
  return {};
}

Result<void> RejectNodeDirectory(const std::string& directory) {
  FIRN_TRY(RejectCluster(directory));
  FIRN_TRY(RequireLocalPath(*PosixFileSystem(), directory));
  const std::filesystem::path resolved = ResolvePath(directory);
  for (const std::filesystem::path& path : {resolved, resolved.parent_path()}) {
    if (RecognizePath(path.string()).value_or(PathKind::kMissing) == PathKind::kNode) {
      return Error{
          ErrorCode::kInvalidArgument,
          directory +
              " belongs to a node, and direct writes would bypass replication: run the node, and "
              "write with `firn put`"};
    }
  }
  return {};
}

}  // namespace firn::cli
