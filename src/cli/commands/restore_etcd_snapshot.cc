// SPDX-License-Identifier: Apache-2.0
#include <cstdio>
#include <memory>
#include <string>

#include "base/check.h"
#include "cli/commands/restore_sources.h"
#include "cli/common/file_owner.h"
#include "cli/common/new_cluster.h"
#include "cli/common/path_kind.h"
#include "cli/common/paths.h"
#include "cli/common/progress_ticker.h"
#include "cluster/takeover/snapshot_import.h"
#include "replica/node/unfinished_node.h"

namespace firn::cli {

namespace {

std::string DescribeImport(const cluster::ImportSummary& summary) {
  return std::to_string(summary.changes) + " changes of etcd's keys up to revision " +
         std::to_string(summary.revision);
}

Result<void> CheckEtcdSnapshot(const RestoreRequest& request, const cluster::BoltFile& snapshot) {
  const auto discard = [&](const etcd::Command&) {
    return request.signals.HasReason() ? Error{ErrorCode::kClosed, "interrupted"} : Result<void>();
  };
  FIRN_TRY_ASSIGN(const auto summary, cluster::ImportSnapshot(snapshot, {discard, ""}, 0));
  std::printf("%s: %s, %s\n", request.source.c_str(), snapshot.has_checksum ? "whole" : "readable",
              DescribeImport(summary).c_str());
  return {};
}

Result<cluster::ImportSummary> CreateStoreFrom(const cluster::BoltFile& snapshot,
                                               const NodeSetup& setup,
                                               const server::StopSignals& signals) {
  ReplicaState initial;
  initial.term = Term{1};
  FIRN_TRY_ASSIGN(const auto store, CreateStore(setup, initial));
  FIRN_TRY_ASSIGN(const auto summary,
                  cluster::LoadSnapshot(snapshot, *store, [&] { return signals.HasReason(); }));
  FIRN_TRY(store->engine().Flush());
  FIRN_TRY(store->engine().Close());
  return summary;
}

}  // namespace

Result<void> RequireChecksum(const std::string& path, bool has_checksum, bool skips_hash_check) {
  if (has_checksum || skips_hash_check) {
    return {};
  }
  return Error{ErrorCode::kInvalidArgument,
               path +
                   " has no checksum, so it is truncated, or is a copy of etcd's database, which "
                   "lacks the writes that are only in etcd's WAL: take a snapshot, or add "
                   "--skip-hash-check"};
}

Result<void> RestoreEtcdSnapshot(const RestoreRequest& request) {
  FIRN_TRY_ASSIGN(const auto snapshot, cluster::OpenSnapshot(request.source));
  FIRN_TRY(RequireChecksum(request.source, snapshot.has_checksum, request.skips_hash_check));
  if (request.directory.empty()) {
    return CheckEtcdSnapshot(request, snapshot);
  }
  FIRN_TRY(RequireTarget(request.directory, {PathKind::kUnfinishedNode}));
  const NodeSetup setup = NewNodeSetup(ResolvePath(request.directory).string());
  const auto owner = IntendedOwner(setup.directory);
  FIRN_TRY_ASSIGN(const auto node,
                  UnfinishedNode::Begin(setup, 0));  // A snapshot names no cluster.
  FIRN_TRY_ASSIGN(
      const auto summary,
      WithProgress(
          "restoring", [&] { return CreateStoreFrom(snapshot, setup, request.signals); },
          request.shows_progress));
  FIRN_TRY_ASSIGN(const Identity identity, node->Bootstrap(NodeId{1}));
  FIRN_TRY(TransferOwnership(setup.directory, owner));
  PrintNewCluster(request.directory, identity, ", with " + DescribeImport(summary),
                  FlagStyle::kEtcd);
  return {};
}

}  // namespace firn::cli
