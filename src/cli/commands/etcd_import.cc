// SPDX-License-Identifier: Apache-2.0
//
// `firn etcd import` replays a snapshot of etcd into an empty cluster.
#include <cstdio>
#include <string>
#include <variant>

#include "base/check.h"
#include "cli/commands/commands.h"
#include "cli/commands/restore_sources.h"
#include "cli/common/command_line.h"
#include "cli/common/path_kind.h"
#include "cli/common/progress_ticker.h"
#include "cli/store/etcd_command.h"
#include "cluster/takeover/snapshot_import.h"
#include "etcd/command.h"
#include "etcd/import.pb.h"
#include "firn/result.h"

namespace firn::cli {

namespace {

constexpr std::uint64_t kRevisionBumpMax = std::uint64_t{1} << 52;

constexpr const char* kAdviceOnSize =
    "compact past it before taking the snapshot, or raise --etcd-request-max";

// Returns the cluster's refusal, or "".
Result<std::string> ProposeImport(EtcdConnection& connection, const etcd::Command& command) {
  v1::ImportRequest request;
  request.set_command(etcd::Encode(command));
  const auto response =
      connection.Write<v1::ImportResponse>("/firn.v1.EtcdService/Import", request);
  return response ? Result<std::string>(response->refusal()) : AsError(response.error());
}

// A cluster checks the size of a batch before the order of its revisions. So a batch that ends with
// revision 1 is never applied, and is refused like that revision alone unless it is too large.
Result<void> CheckBatchFits(EtcdConnection& connection, etcd::Import batch) {
  const etcd::Import::Revision last = batch.revisions.back();
  const etcd::Import::Revision stale{.number = 1, .keys = {}};
  FIRN_TRY_ASSIGN(const std::string expected,
                  ProposeImport(connection, etcd::Import{.revisions = {stale}}));
  batch.revisions.push_back(stale);
  const Result<std::string> refusal = ProposeImport(connection, batch);
  if (refusal && *refusal == expected) {
    return {};
  }
  Error error = refusal ? Error{ErrorCode::kInvalidArgument, *refusal} : refusal.error();
  if (error.code == ErrorCode::kInvalidArgument) {
    error.context += "; revision " + std::to_string(last.number) + " changes " +
                     std::to_string(last.keys.size()) + " keys: " + kAdviceOnSize;
  }
  return error;
}

// Runs the import without a target, and asks the cluster about its largest batches.
Result<void> CheckSnapshotFits(EtcdConnection& connection, const cluster::BoltFile& snapshot) {
  std::string largest;  // The encoded batches with the most bytes, and with the most keys.
  std::string fullest;
  std::size_t keys_max = 0;
  std::uint64_t bytes = 0;
  const auto measure = [&](const etcd::Command& command) -> Result<void> {
    if (const Result<void> fits = cluster::CheckKeyLengths(command); !fits) {
      return Error{ErrorCode::kInvalidArgument, fits.error().context};
    }
    const auto* batch = std::get_if<etcd::Import>(&command);
    if (batch == nullptr || batch->revisions.empty()) {
      return {};
    }
    const std::string encoded = etcd::Encode(command);
    std::size_t keys = 0;
    for (const etcd::Import::Revision& revision : batch->revisions) {
      keys += revision.keys.size();
    }
    bytes += encoded.size() + keys * kEntryOverheadBytes;
    if (encoded.size() > largest.size()) {
      largest = encoded;
    }
    if (keys > keys_max) {
      keys_max = keys;
      fullest = encoded;
    }
    return {};
  };
  FIRN_TRY(
      cluster::ImportSnapshot(snapshot, {.apply = measure, .advice_on_size = kAdviceOnSize}, 0));
  if (const Reply<Done> fits = connection.CheckQuota(bytes); !fits) {
    return AsError(fits.error());
  }
  for (const std::string& encoded : {largest, fullest == largest ? "" : fullest}) {
    if (!encoded.empty()) {
      FIRN_TRY_ASSIGN(const etcd::Request request, etcd::DecodeRequest(encoded));
      FIRN_TRY(CheckBatchFits(connection, std::get<etcd::Import>(request.command)));
    }
  }
  return {};
}

Result<cluster::ImportSummary> ImportIntoCluster(EtcdConnection& connection,
                                                 const cluster::BoltFile& snapshot,
                                                 std::uint64_t revision_bump) {
  if (const Result<void> fits = CheckSnapshotFits(connection, snapshot); !fits) {
    return Error{fits.error().code, fits.error().context + "; nothing was imported"};
  }
  bool has_begun = false;
  const auto apply = [&](const etcd::Command& command) -> Result<void> {
    FIRN_TRY_ASSIGN(const std::string refusal, ProposeImport(connection, command));
    has_begun = has_begun || refusal.empty();
    return refusal.empty() ? Result<void>() : Error{ErrorCode::kAlreadyExists, refusal};
  };
  auto imported = cluster::ImportSnapshot(
      snapshot, {.apply = apply, .advice_on_size = kAdviceOnSize}, revision_bump);
  if (imported || !has_begun) {
    return imported;
  }
  return Error{imported.error().code,
               imported.error().context +
                   "; the cluster may hold a part of the snapshot, so import into a new cluster"};
}

}  // namespace

void AddEtcdImportCommand(const Command& parent) {
  const Command command = parent.Add("import", "Import an etcd snapshot into an empty cluster",
                                     R"(Examples:
  etcdctl --endpoints old:2379 snapshot save etcd.db && firn etcd import etcd.db

The import copies keys, their history since the last compaction, leases, users and roles, but not
alarms. The node must serve etcd's API. If authentication is enabled, log in with the root role.

Before it writes, the import verifies the snapshot's checksum, and checks that no key is too long
and no revision is too large. Each revision is imported in one request, so a delete of tens of
thousands of keys can be too large. Compact etcd's history past that delete before you take the
snapshot, or raise the nodes' setting etcd-request-max.)");
  const auto& path = command.Required("FILE", "Snapshot file");
  const auto& revision_bump = command.Option<std::uint64_t>(
      "--bump-revision",
      "Skip this many revisions and mark the history as compacted; use it if "
      "clients have seen writes after the snapshot",
      0, InRange(std::uint64_t{0}, kRevisionBumpMax).Unlisted());
  const bool& skips_hash_check = command.Flag("--skip-hash-check", kSkipHashCheckHelp);
  RunLoggedIn(command, std::chrono::minutes(10), [&](EtcdConnection& connection) -> Result<int> {
    FIRN_TRY(RejectCluster(path));
    FIRN_TRY_ASSIGN(const auto snapshot, cluster::OpenSnapshot(path));
    FIRN_TRY(RequireChecksum(path, snapshot.has_checksum, skips_hash_check));
    FIRN_TRY_ASSIGN(const auto imported, WithProgress("importing", [&] {
                      return ImportIntoCluster(connection, snapshot, revision_bump);
                    }));
    std::printf("%s: %llu changes up to revision %llu\n", path.c_str(),
                static_cast<unsigned long long>(imported.changes),
                static_cast<unsigned long long>(imported.revision));
    return kOk;
  });
}

}  // namespace firn::cli
