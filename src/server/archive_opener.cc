// SPDX-License-Identifier: Apache-2.0
#include "server/archive_opener.h"

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <memory>
#include <string>
#include <system_error>

#include "base/check.h"
#include "firn/archive.h"
#include "firn/s3.h"
#include "net/log.h"
#include "replica/archive/member_archive.h"

namespace firn::server {
namespace {

// A shutdown waits for the last uploads, and then for two attempts of a request. Together they fit
// the time that `firn serve` allows.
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

Result<std::shared_ptr<const MemberArchive>> OpenMemberArchive(const Config& config,
                                                               const MemberFolder& folder,
                                                               const S3Options& requests) {
  FIRN_TRY_ASSIGN(const auto store, OpenObjectStore(config.archive.url, requests));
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
  const auto open_store = [parameters, requests](const std::string& other) {
    return OpenObjectStore(other.starts_with('/') ? other : other + parameters, requests);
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
          .notify = LogArchiveNotice});
}

}  // namespace

Result<void> CheckArchiveUrl(const Config& config) {
  if (config.archive.url.empty()) {
    return {};
  }
  const auto archive = OpenMemberArchive(config, {}, {});
  return archive ? Result<void>() : InvalidConfig("archive: " + archive.error().context);
}

Result<void> AddArchive(const Config& config, const Identity& identity, NodeSetup& setup) {
  if (config.archive.url.empty()) {
    return {};
  }
  const MemberFolder folder{.cluster = identity.cluster, .node = identity.node.value};
  FIRN_TRY_ASSIGN(
      const auto probe,
      OpenMemberArchive(config, folder, {.timeout = kArchiveCheckTimeout, .max_attempts = 1}));
  // The archiver reports an outage or damage, and neither should keep the member down.
  if (const Result<void> fit = probe->Check(); !fit &&
                                               fit.error().code != ErrorCode::kUnavailable &&
                                               fit.error().code != ErrorCode::kCorruption) {
    return InvalidConfig("archive: " + fit.error().context +
                         "; the node needs to read, write, list and delete there, with conditional "
                         "puts: check the URL and the credentials, or start without --archive");
  }
  FIRN_TRY_ASSIGN(setup.archive,
                  OpenMemberArchive(config, folder, {.timeout = kArchiveRequestTimeout}));
  net::Log(net::LogLevel::kInfo, "archiving",
           {{"url", config.archive.url}, {"folder", folder.name()}});
  return {};
}

}  // namespace firn::server
