// SPDX-License-Identifier: Apache-2.0
#include "archive/stores/directory_store.h"

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <map>
#include <optional>
#include <utility>

#include "archive/stores/objects.h"
#include "base/check.h"
#include "base/random.h"
#include "env/posix_creation.h"
#include "env/posix_descriptor.h"
#include "env/posix_file_system.h"
#include "env/url.h"

namespace firn {
namespace {

// A path leads nowhere if it is missing, or if one of its directories is a file.
bool IsAbsent(const Error& error) {
  return error.code == ErrorCode::kNotFound || error.code == ErrorCode::kInvalidArgument;
}

// Walks a tree in the bytewise order of its paths, and opens only the files that it returns.
class DirectoryWalk {
 public:
  struct Query {
    std::string_view prefix;
    std::string_view after;
    std::size_t limit;
  };

  DirectoryWalk(FileSystem& files, const std::string& root, Query query)
      : files_(files), root_(root), query_(query) {}

  // `folder` is empty or ends with a slash, and `entries` is its listing.
  Result<void> Visit(const std::string& folder, const std::vector<std::string>& entries) {
    // The directory "a" sorts as "a/", after the file "a.b". An entry's kind is not known yet, so
    // it is a candidate in both places.
    std::vector<std::string> candidates;
    for (const std::string& entry : entries) {
      std::string name = folder + entry;
      if (!name.starts_with(query_.prefix)) {
        continue;
      }
      if (name > query_.after) {
        candidates.push_back(name);
      }
      name += '/';
      if (name > query_.after || query_.after.starts_with(name)) {
        candidates.push_back(std::move(name));
      }
    }
    std::ranges::sort(candidates);
    for (const std::string& candidate : candidates) {
      if (found_.size() >= query_.limit) {
        break;
      }
      FIRN_TRY(VisitCandidate(candidate));
    }
    return {};
  }

  std::vector<ObjectInfo> TakeFound() { return std::move(found_); }

 private:
  using Listing = std::optional<std::vector<std::string>>;  // Empty for a file.

  Result<void> VisitCandidate(const std::string& candidate) {
    const bool as_directory = candidate.ends_with('/');
    const std::string name = candidate.substr(0, candidate.size() - (as_directory ? 1 : 0));
    if (!IsObjectName(name)) {
      return {};
    }
    FIRN_TRY_ASSIGN(Listing listing, TakeListing(name));
    if (as_directory) {
      return listing ? Visit(candidate, *listing) : Result<void>();
    }
    const bool is_file = !listing;
    listings_[name] = std::move(listing);
    return is_file ? AddFile(name) : Result<void>();
  }

  Result<Listing> TakeListing(const std::string& name) {
    if (auto known = listings_.extract(name)) {
      return std::move(known.mapped());
    }
    Result<std::vector<std::string>> entries = files_.List(JoinPath(root_, name));
    if (entries) {
      return Listing(*std::move(entries));
    }
    return IsAbsent(entries.error()) ? Result<Listing>(Listing()) : entries.error();
  }

  Result<void> AddFile(const std::string& name) {
    const Result<std::unique_ptr<ReadableFile>> file = files_.OpenReadable(JoinPath(root_, name));
    if (!file) {
      return IsAbsent(file.error()) ? Result<void>() : file.error();  // Deleted meanwhile.
    }
    FIRN_TRY_ASSIGN(const std::uint64_t bytes, (*file)->Size());
    found_.push_back({name, bytes});
    return {};
  }

  FileSystem& files_;
  const std::string& root_;
  const Query query_;
  std::map<std::string, Listing> listings_;  // Of entries whose second candidate is still to come.
  std::vector<ObjectInfo> found_;
};

// Sets `content_failed` if the error is that of `content`.
Result<void> WriteDraft(FileSystem& files, const std::string& path, const ObjectContent& content,
                        bool& content_failed) {
  constexpr std::uint64_t kCopyBytes = 256 << 10;
  FIRN_TRY_ASSIGN(const std::unique_ptr<AppendableFile> file, files.CreateAppendable(path));
  std::string buffer;
  for (std::uint64_t offset = 0; offset < content.bytes; offset += buffer.size()) {
    buffer.resize(std::min(kCopyBytes, content.bytes - offset));
    if (Result<void> read = content.read(offset, buffer); !read) {
      content_failed = true;
      return read;
    }
    FIRN_TRY(file->Append(buffer));
  }
  FIRN_TRY(file->Sync());
  return file->Close();
}

Result<std::string> ReadRange(FileSystem& files, const std::string& path, std::uint64_t offset,
                              std::uint64_t length) {
  FIRN_TRY_ASSIGN(const std::unique_ptr<ReadableFile> file, files.OpenReadable(path));
  FIRN_TRY_ASSIGN(const std::uint64_t size, file->Size());
  offset = std::min(offset, size);
  std::string bytes(std::min(length, size - offset), '\0');
  FIRN_TRY_ASSIGN(const std::size_t count, file->Read(offset, bytes));
  bytes.resize(count);
  return bytes;
}

}  // namespace

DirectoryStore::DirectoryStore(std::shared_ptr<FileSystem> files, std::string directory,
                               Rename rename)
    : files_(std::move(files)),
      directory_(std::move(directory)),
      rename_(std::move(rename)),
      drafts_(JoinPath(directory_, kDraftsFolder)),
      id_(std::to_string(EntropySeed())) {}

DirectoryStore::~DirectoryStore() {
  if (drafts_lock_ != nullptr) {
    drafts_lock_.reset();
    static_cast<void>(files_->Delete(JoinPath(drafts_, id_)));
  }
}

Result<void> DirectoryStore::CheckMounted() {
  if (MutexLock lock(mutex_); !claimed_drafts_) {
    return {};
  }
  if (const auto drafts = files_->List(drafts_); !drafts && IsAbsent(drafts.error())) {
    return Error{ErrorCode::kIo, drafts_ + " has disappeared: mount its file system again"};
  }
  return {};
}

Result<void> DirectoryStore::EnsureDirectory(const std::string& path) {
  {
    MutexLock lock(mutex_);
    if (durable_directories_.contains(path)) {
      return {};
    }
  }
  const std::string parent = posix::ParentOf(path);
  const bool is_inside = path.size() > directory_.size();
  if (is_inside) {
    FIRN_TRY(EnsureDirectory(parent));
  }
  Result<void> created = files_->CreateDirectory(path);
  if (!created && created.error().code == ErrorCode::kNotFound && !is_inside && parent != path) {
    FIRN_TRY(EnsureDirectory(parent));
    created = files_->CreateDirectory(path);
  }
  if (!created && created.error().code != ErrorCode::kAlreadyExists) {
    return created;
  }
  if (!created && is_inside) {  // Its creator may not have synced it yet.
    FIRN_TRY(files_->SyncDirectory(parent));
  }
  MutexLock lock(mutex_);
  durable_directories_.insert(path);
  return {};
}

// Best effort. Where locks do not work, this may delete a live draft, whose Put then fails with a
// transient error.
void DirectoryStore::ClaimDrafts() {
  if (MutexLock lock(mutex_); std::exchange(claimed_drafts_, true)) {
    return;
  }
  if (Result<std::unique_ptr<FileLock>> held = files_->Lock(JoinPath(drafts_, id_))) {
    MutexLock lock(mutex_);
    drafts_lock_ = *std::move(held);
  }
  for (const std::string& name : files_->List(drafts_).value_or(std::vector<std::string>())) {
    const std::string owner = name.substr(0, name.find('-'));
    if (owner != id_ && !files_->IsLocked(JoinPath(drafts_, owner)).value_or(true)) {
      static_cast<void>(files_->Delete(JoinPath(drafts_, name)));
    }
  }
}

Result<void> DirectoryStore::Publish(const std::string& draft, const std::string& path,
                                     Overwrite overwrite) {
  if (overwrite == Overwrite::kYes && rename_) {
    return rename_(draft, path);
  }
  Result<void> linked = files_->Link(draft, path);
  while (overwrite == Overwrite::kYes && !linked &&
         linked.error().code == ErrorCode::kAlreadyExists) {
    if (Result<void> deleted = files_->Delete(path); !deleted && !IsAbsent(deleted.error())) {
      return deleted;
    }
    linked = files_->Link(draft, path);
  }
  return linked;
}

Error DirectoryStore::PutError(std::string_view name, const Error& cause) {
  Error error{cause.code, "put " + JoinPath(directory_, name) + ": " + cause.context};
  if (cause.code == ErrorCode::kUnsupported) {
    error.code = ErrorCode::kInvalidArgument;
  } else if (cause.code != ErrorCode::kInvalidArgument && cause.code != ErrorCode::kNoSpace) {
    error.code = ErrorCode::kIo;
  }
  MutexLock lock(mutex_);
  durable_directories_.clear();  // One of them may have been deleted.
  return error;
}

Result<void> DirectoryStore::Put(std::string_view name, const ObjectContent& content,
                                 Overwrite overwrite) {
  FIRN_TRY(CheckObjectName(*this, name));
  FIRN_TRY(CheckMounted());
  const std::string path = JoinPath(directory_, name);
  const std::string folder = posix::ParentOf(path);
  for (const std::string& needed : {drafts_, folder}) {
    if (const Result<void> ensured = EnsureDirectory(needed); !ensured) {
      return PutError(name, ensured.error());
    }
  }
  ClaimDrafts();

  const std::string draft = JoinPath(drafts_, id_ + "-" + std::to_string(EntropySeed()));
  bool content_failed = false;
  const Result<void> written = WriteDraft(*files_, draft, content, content_failed);
  const Result<void> published = written ? Publish(draft, path, overwrite) : written;
  static_cast<void>(files_->Delete(draft));
  const bool exists = written && !published && published.error().code == ErrorCode::kAlreadyExists;
  if (!published && !exists) {
    return content_failed ? published.error() : PutError(name, published.error());
  }
  // An existing object may stem from an earlier attempt that failed before this sync.
  if (const Result<void> synced = files_->SyncDirectory(folder); !synced) {
    return PutError(name, synced.error());
  }
  if (exists) {
    return Error{ErrorCode::kAlreadyExists, "put " + path + ": the object exists"};
  }
  return {};
}

Result<std::string> DirectoryStore::Get(std::string_view name, std::uint64_t offset,
                                        std::uint64_t length) {
  FIRN_TRY(CheckObjectName(*this, name));
  const std::string path = JoinPath(directory_, name);
  Result<std::string> bytes = ReadRange(*files_, path, offset, length);
  if (!bytes && (IsAbsent(bytes.error()) || files_->List(path))) {
    FIRN_TRY(CheckMounted());
    return Error{ErrorCode::kNotFound, "get " + path + ": no such object"};
  }
  return bytes;
}

Result<std::vector<ObjectInfo>> DirectoryStore::List(std::string_view prefix,
                                                     std::string_view after, std::size_t limit) {
  FIRN_TRY(CheckMounted());
  const std::string folder(prefix.substr(0, prefix.rfind('/') + 1));
  const std::string_view name = std::string_view(folder).substr(0, folder.size() - 1);
  if (!folder.empty() && !IsObjectName(name)) {
    return std::vector<ObjectInfo>();
  }
  const Result<std::vector<std::string>> entries =
      files_->List(folder.empty() ? directory_ : JoinPath(directory_, name));
  if (!entries) {
    const Error& error = entries.error();
    const bool is_empty = folder.empty() ? error.code == ErrorCode::kNotFound : IsAbsent(error);
    return is_empty ? Result<std::vector<ObjectInfo>>(std::vector<ObjectInfo>()) : error;
  }
  DirectoryWalk walk(*files_, directory_, {prefix, after, limit});
  FIRN_TRY(walk.Visit(folder, *entries));
  return walk.TakeFound();
}

Result<void> DirectoryStore::Delete(std::string_view name) {
  FIRN_TRY(CheckObjectName(*this, name));
  const std::string path = JoinPath(directory_, name);
  Result<void> deleted = files_->Delete(path);
  if (deleted) {
    return files_->SyncDirectory(posix::ParentOf(path));
  }
  return IsAbsent(deleted.error()) || files_->List(path) ? CheckMounted() : std::move(deleted);
}

// An absolute path survives a later chdir.
Result<std::string> DirectoryStoreUrl(const std::string& directory) {
  std::error_code failure;
  const std::filesystem::path absolute = std::filesystem::absolute(directory, failure);
  if (failure || directory.empty() || directory.contains('\0')) {
    return Error{ErrorCode::kInvalidArgument,
                 "object store \"" + directory + "\": expected the path of a directory"};
  }
  std::string path = absolute.string();
  path.erase(std::max<std::size_t>(path.find_last_not_of('/') + 1, 1));
  return path;
}

Result<std::shared_ptr<ObjectStore>> OpenDirectoryStore(const std::string& directory) {
  FIRN_TRY(RequireLocalPath(*PosixFileSystem(), directory));
  FIRN_TRY_ASSIGN(std::string path, DirectoryStoreUrl(directory));
  std::error_code failure;
  if (std::filesystem::exists(path, failure) && !std::filesystem::is_directory(path, failure)) {
    return Error{ErrorCode::kInvalidArgument, "object store " + path + ": not a directory"};
  }
  const auto rename = [](const std::string& from, const std::string& to) {
    return std::rename(from.c_str(), to.c_str()) == 0 ? Result<void>()
                                                      : posix::SystemError("rename to", to, errno);
  };
  // The store's directory is no model, because it may be an open one that existed before.
  auto files = posix::FileSystemWithModel(JoinPath(path, kDraftsFolder));
  return {std::make_shared<DirectoryStore>(std::move(files), std::move(path), rename)};
}

}  // namespace firn
