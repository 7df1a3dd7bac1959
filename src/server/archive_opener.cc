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

#include "archive/encryption/encrypted_store.h"
#include "archive/s3/bucket_store.h"
#include "archive/s3/settings.h"
#include "base/check.h"
#include "firn/archive.h"
#include "firn/s3.h"
#include "net/log.h"
#include "replica/archive/member_archive.h"
#include "server/keyless_folder.h"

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

Result<encryption::OptionalKey> ReadConfiguredKey(const Config& config) {
  encryption::OptionalKey key;
  if (const std::string& path = config.archive.key_file; !path.empty()) {
    FIRN_TRY_ASSIGN(key, encryption::Key::Read(path));
    if (IsInside(path, config.data)) {
      return InvalidConfig("the key file " + path +
                           " is inside the data directory, and would be lost with it: move it");
    }
  }
  return key;
}

Result<std::shared_ptr<const MemberArchive>> OpenMemberArchive(
    const Config& config, const MemberFolder& folder, const S3Options& requests,
    const std::function<bool()>& is_stopping = [] { return false; }) {
  FIRN_TRY_ASSIGN(const auto store,
                  s3::OpenStoppableStore(config.archive.url, requests, is_stopping));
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
  FIRN_TRY_ASSIGN(const encryption::OptionalKey key, ReadConfiguredKey(config));
  const auto open_store = [parameters, requests, key, is_stopping](const std::string& other) {
    const auto opened = s3::OpenStoppableStore(other.starts_with('/') ? other : other + parameters,
                                               requests, is_stopping);
    return opened ? encryption::WithKey(*opened, key) : opened;
  };
  const auto protect = [&](const std::shared_ptr<ObjectStore>& own) {
    return key ? encryption::WithKey(own, key) : GuardKeylessFolder(own, store);
  };
  const ArchiveConfig& archive = config.archive;
  return std::make_shared<const MemberArchive>(
      url, folder,
      ArchiveSetup{
          .options = {.store = store,
                      .retention = std::chrono::ceil<std::chrono::seconds>(archive.retention),
                      .interval = archive.interval,
                      .local_bytes_max = archive.local_bytes,
                      .backlog_bytes_max = archive.backlog_bytes,
                      .close_timeout = kArchiveCloseTimeout},
          .open_store = open_store,
          .notify = LogArchiveNotice},
      protect);
}

}  // namespace

Result<void> CheckArchiveUrl(const Config& config) {
  if (config.archive.url.empty()) {
    return {};
  }
  const auto archive = OpenMemberArchive(config, {}, {});
  return archive ? Result<void>() : InvalidConfig("archive: " + archive.error().context);
}

Result<void> AddArchive(const Config& config, const Identity& identity,
                        const std::function<bool()>& is_stopping, NodeSetup& setup) {
  if (config.archive.url.empty()) {
    return {};
  }
  const MemberFolder folder{.cluster = identity.cluster, .node = identity.node.value};
  FIRN_TRY_ASSIGN(
      const auto probe,
      OpenMemberArchive(config, folder, {.timeout = kArchiveCheckTimeout, .max_attempts = 1}));
  FIRN_TRY_ASSIGN(const auto stores, StoresFrom(setup, kFirstStore));
  const bool is_known = std::ranges::any_of(stores, [&](std::uint64_t store) {
    return probe->IsKnownTo(*setup.environment.files, StorePath(setup, store));
  });
  // This catches a mistake in a new setting. The archiver reports any other fault, and none should
  // keep the member down.
  if (const Result<void> fit = is_known ? Result<void>() : probe->Check();
      !fit && fit.error().code != ErrorCode::kUnavailable &&
      fit.error().code != ErrorCode::kCorruption) {
    return InvalidConfig("archive: " + fit.error().context +
                         "; the node needs to read, write, list and delete there, with conditional "
                         "puts: check the URL and the credentials, or start without --archive");
  }
  FIRN_TRY_ASSIGN(
      setup.archive,
      OpenMemberArchive(config, folder, {.timeout = kArchiveRequestTimeout}, is_stopping));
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
