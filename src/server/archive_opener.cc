// SPDX-License-Identifier: Apache-2.0
#include "server/archive_opener.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <memory>
#include <string>
#include <system_error>
#include <utility>
#include <variant>
#include <vector>

#include "archive/encryption/encrypted_store.h"
#include "archive/format/encryption_mark.h"
#include "archive/s3/bucket_store.h"
#include "archive/s3/settings.h"
#include "archive/s3/store_url.h"
#include "archive/stores/archive_marks.h"
#include "archive/stores/directory_store.h"
#include "base/check.h"
#include "firn/archive.h"
#include "firn/s3.h"
#include "net/log.h"
#include "replica/archive/member_archive.h"
#include "server/keyless_folder.h"
#include "server/late_store.h"

namespace firn::server {
namespace {

// A shutdown waits this long for the last uploads.
constexpr std::chrono::seconds kArchiveCloseTimeout{5};
constexpr std::chrono::seconds kArchiveRequestTimeout{10};
// An unreachable store delays the start by this much.
constexpr std::chrono::seconds kArchiveCheckTimeout{2};

bool IsInside(const std::string& inner, const std::string& outer) {
  const auto resolve = [](const std::string& path) {
    std::error_code ignored;
    return (std::filesystem::weakly_canonical(std::filesystem::absolute(path, ignored), ignored) /
            "")
        .string();
  };
  return !resolve(outer).empty() && resolve(inner).starts_with(resolve(outer));
}

void LogArchiveNotice(const ArchiveNotice& notice) {
  net::Log(notice.kind == ArchiveNotice::Kind::kStopped   ? net::LogLevel::kError
           : notice.kind == ArchiveNotice::Kind::kResumed ? net::LogLevel::kInfo
                                                          : net::LogLevel::kWarning,
           "archive", {{"what", notice.text}});
}

// A bucket's credentials and profile may appear later, and so may a directory.
Result<std::shared_ptr<ObjectStore>> OpenArchiveUrl(const std::string& url,
                                                    const S3Options& requests,
                                                    const std::function<bool()>& is_stopping) {
  FIRN_TRY_ASSIGN(const s3::StoreUrl parsed, s3::ParseStoreUrl(url));
  const StoreFactory open = [url, requests, is_stopping] {
    return s3::OpenStoppableStore(url, requests, is_stopping);
  };
  if (const auto* bucket = std::get_if<s3::BucketUrl>(&parsed)) {
    return OpenWhenPossible(bucket->Describe(), open);
  }
  FIRN_TRY_ASSIGN(std::string path, DirectoryStoreUrl(std::get<std::string>(parsed)));
  return OpenWhenPossible(std::move(path), open);
}

// `key` is that of the file at `path`, unless it was unreadable at the start.
std::shared_ptr<ObjectStore> WithKeyFile(const std::shared_ptr<ObjectStore>& store,
                                         const std::string& path,
                                         const encryption::OptionalKey& key) {
  if (key || path.empty()) {
    return encryption::WithKey(store, key);
  }
  const auto open = [store, path]() -> Result<std::shared_ptr<ObjectStore>> {
    FIRN_TRY_ASSIGN(const encryption::Key read, encryption::Key::Read(path));
    return encryption::WithKey(store, read);
  };
  return OpenWhenPossible(std::string(kEncryptedUrlPrefix) + store->Url(), open);
}

MemberFolder ArchiveFolderOf(const Identity& identity) {
  return {.cluster = identity.cluster, .node = identity.node.value};
}

bool HasArchivedTo(const MemberArchive& archive, const NodeSetup& setup) {
  const Result<std::vector<std::uint64_t>> stores = StoresFrom(setup, kFirstStore);
  return stores && std::ranges::any_of(*stores, [&](std::uint64_t store) {
           return archive.IsKnownTo(*setup.environment.files, StorePath(setup, store));
         });
}

Result<std::shared_ptr<MemberArchive>> OpenMemberArchive(
    const CheckedArchive& checked, const MemberFolder& folder, const S3Options& requests,
    const std::function<bool()>& is_stopping = [] { return false; }) {
  const Config& config = checked.config;
  FIRN_TRY_ASSIGN(const auto store, OpenArchiveUrl(config.archive.url, requests, is_stopping));
  // Clients learn the URL from the status. A directory's must be absolute, and a bucket's needs its
  // parameters.
  const bool is_directory = store->Url().starts_with('/');
  const std::string url = is_directory ? store->Url() : config.archive.url;
  if (is_directory && IsInside(url, config.data)) {
    return InvalidConfig(url +
                         " is inside the data directory, and would be lost with it: use "
                         "another disk or a bucket");
  }
  // The store of a node's cold tables is recorded without parameters.
  const std::string parameters =
      is_directory ? "" : url.substr(std::min(url.find('?'), url.size()));
  const std::string& key_file = config.archive.key_file;
  const auto open_store = [parameters, requests, key_file, key = checked.key,
                           is_stopping](const std::string& other) {
    const auto opened =
        OpenArchiveUrl(other.starts_with('/') ? other : other + parameters, requests, is_stopping);
    return opened ? WithKeyFile(*opened, key_file, key) : opened;
  };
  const auto protect = [&](const std::shared_ptr<ObjectStore>& own) {
    return key_file.empty() ? GuardKeylessFolder(own, store, config.data)
                            : WithKeyFile(own, key_file, checked.key);
  };
  const ArchiveConfig& archive = config.archive;
  return std::make_shared<MemberArchive>(
      url, folder,
      ArchiveSetup{
          .options = {.store = store,
                      .retention = std::chrono::ceil<std::chrono::seconds>(archive.retention),
                      .interval = archive.interval,
                      .local_bytes_max = archive.local_bytes,
                      .backlog_bytes_max = archive.backlog_bytes,
                      .close_timeout = kArchiveCloseTimeout},
          .open_store = open_store,
          .notify = LogArchiveNotice,
          .retention_choice =
              archive.is_retention_named ? RetentionChoice::kChosen : RetentionChoice::kUnknown},
      protect);
}

Result<void> ReadArchiveSettings(CheckedArchive& checked, const NodeSetup& setup) {
  const Config& config = checked.config;
  const Identity identity = IdentifyNode(setup).value_or(Identity{});
  FIRN_TRY_ASSIGN(const auto archive, OpenMemberArchive(checked, ArchiveFolderOf(identity), {}));
  const bool is_new = !HasArchivedTo(*archive, setup);
  if (is_new) {
    FIRN_TRY(OpenObjectStore(config.archive.url, {}));
  }
  const std::string& path = config.archive.key_file;
  if (path.empty()) {
    return {};
  }
  const Result<encryption::Key> key = encryption::Key::Read(path);
  if (!key) {
    return is_new ? key.error() : Result<void>();
  }
  if (IsInside(path, config.data)) {
    return InvalidConfig("the key file " + path +
                         " is inside the data directory, and would be lost with it: move it");
  }
  checked.key = *key;
  return {};
}

}  // namespace

Result<void> CheckArchiveSettings(CheckedArchive& checked, const NodeSetup& setup) {
  if (checked.config.archive.url.empty()) {
    return {};
  }
  const Result<void> read = ReadArchiveSettings(checked, setup);
  return read ? read : InvalidConfig("archive: " + read.error().context);
}

Result<void> AddArchive(const CheckedArchive& checked, const Identity& identity,
                        const std::function<bool()>& is_stopping,
                        const MemberArchive::BlankStartRule& may_start_blank, NodeSetup& setup) {
  const Config& config = checked.config;
  if (config.archive.url.empty()) {
    return KeepEncryptionMark(setup, /*has_key=*/false);
  }
  FIRN_TRY(KeepEncryptionMark(setup, !config.archive.key_file.empty()));
  const MemberFolder folder = ArchiveFolderOf(identity);
  FIRN_TRY_ASSIGN(
      const auto probe,
      OpenMemberArchive(checked, folder, {.timeout = kArchiveCheckTimeout, .max_attempts = 1}));
  if (config.archive.key_file.empty() && !HasArchivedTo(*probe, setup) &&
      NeedsPlaintextWarning(*setup.environment.files, config.data)) {
    return InvalidConfig("archive: " + PlaintextRefusal(config.data).context);
  }
  // This catches a mistake in a new setting. The archiver reports any other fault, and none should
  // keep the member down.
  if (const Result<void> fit = HasArchivedTo(*probe, setup) ? Result<void>() : probe->Check();
      !fit && fit.error().code != ErrorCode::kUnavailable &&
      fit.error().code != ErrorCode::kCorruption) {
    return InvalidConfig("archive: " + fit.error().context +
                         "; the node needs to read, write, list and delete there, with conditional "
                         "puts: check the URL and the credentials, or start without --archive");
  }
  FIRN_TRY_ASSIGN(
      const auto archive,
      OpenMemberArchive(checked, folder, {.timeout = kArchiveRequestTimeout}, is_stopping));
  archive->set_blank_start_rule(may_start_blank);
  setup.archive = archive;
  net::Log(net::LogLevel::kInfo, "archiving",
           {{"url", config.archive.url},
            {"folder", folder.name()},
            {"encrypted", config.archive.key_file.empty() ? "no" : "yes"}});
  if (const auto warning = s3::PlainHttpWarning(config.archive.url, s3::ProcessEnvironment())) {
    net::Log(net::LogLevel::kWarning, "archive", {{"what", *warning}});
  }
  return {};
}

void WarnOfFormerCluster(const Config& config, const Identity& identity) {
  constexpr std::size_t kNamesMax = 1'000;
  const auto store =
      OpenObjectStore(config.archive.url, {.timeout = kArchiveCheckTimeout, .max_attempts = 1});
  const auto objects = store ? (*store)->List("", "", kNamesMax) : store.error();
  if (!objects) {
    return;  // The archiver reports it.
  }
  for (const ObjectInfo& object : *objects) {
    const auto folder = MemberFolder::Parse(object.name.substr(0, object.name.find('/')));
    if (folder && folder->cluster != identity.cluster) {
      return net::Log(net::LogLevel::kWarning,
                      "founded a new cluster, although the archive has another cluster's data",
                      {{"folder", folder->name()},
                       {"advice",
                        "to serve that data, stop this node, set its directory aside, and run "
                        "`firn restore URL --from " +
                            FormatId(folder->cluster) + " --data DIR`"}});
    }
  }
}

}  // namespace firn::server
