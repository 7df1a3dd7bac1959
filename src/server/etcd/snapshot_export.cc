// SPDX-License-Identifier: Apache-2.0
#include "server/etcd/snapshot_export.h"

#include <algorithm>
#include <memory>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "etcd/auth.h"
#include "etcd/auth.pb.h"
#include "etcd/lease.pb.h"
#include "etcd/rows.h"
#include "firn/result.h"
#include "replica/replica.h"
#include "server/etcd/proto_conversion.h"

namespace firn::server {
namespace {

using etcd::BigEndian;

// What one step reads side by side.
constexpr std::size_t kExportBatchVersions = 1'024;
constexpr std::uint64_t kExportBatchBytes = std::uint64_t{2} << 20;
constexpr std::size_t kMeasuredPerStep = 65'536;
constexpr std::size_t kLeasesPerStep = 4'096;

// Encodes a key for the "key" bucket.
std::string RevisionKey(std::uint64_t revision, std::uint64_t change) {
  return BigEndian(revision) + "_" + BigEndian(change);
}

Result<void> ExportAuth(const etcd::AuthState& auth, const etcd::StoreState& state,
                        etcd::BoltWriter& writer) {
  FIRN_TRY(writer.BeginBucket("auth"));
  FIRN_TRY(writer.Add("authEnabled", std::string(1, state.auth_enabled ? '\1' : '\0')));
  FIRN_TRY(writer.Add("authRevision", BigEndian(state.auth_revision)));
  FIRN_TRY(writer.BeginBucket("authRoles"));
  for (const auto& [name, role] : auth.roles) {
    authpb::Role proto;
    proto.set_name(name);
    for (const etcd::Permission& permission : role.permissions) {
      FillPermission(permission, *proto.add_keypermission());
    }
    FIRN_TRY(writer.Add(name, proto.SerializeAsString()));
  }
  FIRN_TRY(writer.BeginBucket("authUsers"));
  for (const auto& [name, user] : auth.users) {
    authpb::User proto;
    proto.set_name(name);
    proto.set_password(user.password_hash);
    proto.mutable_roles()->Assign(user.roles.begin(), user.roles.end());
    proto.mutable_options()->set_no_password(user.password_hash.empty());
    FIRN_TRY(writer.Add(name, proto.SerializeAsString()));
  }
  return {};
}

Error ChangedDuringExport() {
  return {ErrorCode::kCorruption,
          "etcd row: a pinned revision changed while a snapshot was sent; take another snapshot"};
}

}  // namespace

Result<std::unique_ptr<SnapshotExport>> SnapshotExport::Begin(const std::function<EtcdNow()>& now) {
  constexpr int kTriesMax = 100;
  for (int tries = 0; tries < kTriesMax; ++tries) {
    std::unique_ptr<SnapshotExport> source(new SnapshotExport(now()));
    const etcd::StoreState& state = source->now_.state;
    if (state.revision == 1) {
      return source;
    }
    source->first_ = RowsAt(source->now_.engine, state.compacted_sequence);
    source->view_ = source->now_.engine->CurrentViewReference();
    // No snapshot pins the 'h' rows. The View has them, unless a compaction came before it.
    if (source->first_ != nullptr && now().state.compacted == state.compacted) {
      return source;
    }
  }
  return Error{ErrorCode::kBusy,
               "concurrent compactions kept the snapshot from starting; try again"};
}

Result<std::string> SnapshotExport::Next() {
  if (stage_ == Stage::kPreamble) {
    stage_ = Stage::kPlan;
    return etcd::BoltWriter::Preamble();
  }
  FIRN_TRY(stage_ == Stage::kPlan ? StepPlan() : StepPass());
  return std::exchange(output_, {});
}

// Includes the writer's list of pages, which can have one for each version.
std::size_t SnapshotExport::plan_bytes() const {
  constexpr std::size_t kBytesPerVersion = 100;
  return plan_ ? plan_->versions().size() * kBytesPerVersion + plan_->key_bytes() : 0;
}

void SnapshotExport::DropPlan() {
  FIRN_CHECK(stage_ == Stage::kPlan || stage_ == Stage::kLayout);
  stage_ = Stage::kPlan;
  pass_.reset();
  plan_.reset();
}

Result<void> SnapshotExport::StepPlan() {
  if (!plan_) {
    plan_.emplace(view_, now_.state);
  }
  FIRN_TRY_ASSIGN(const bool is_complete, plan_->Step());
  return is_complete ? BeginPass(Stage::kLayout, nullptr) : Result<void>();
}

Result<void> SnapshotExport::BeginPass(Stage stage, etcd::BoltWriter::Append append) {
  stage_ = stage;
  pass_ = std::make_unique<Pass>(std::move(append));
  FIRN_TRY_ASSIGN(const etcd::AuthState auth, etcd::ReadAuth(latest_));
  FIRN_TRY(ExportAuth(auth, now_.state, pass_->writer));
  return pass_->writer.BeginBucket("key");
}

Result<void> SnapshotExport::StepPass() {
  if (pass_->versions < plan_->versions().size()) {
    return stage_ == Stage::kLayout ? MeasureVersions() : WriteVersions();
  }
  FIRN_TRY_ASSIGN(const bool has_more, WriteLeases());
  return has_more ? Result<void>() : FinishPass();
}

Result<void> SnapshotExport::MeasureVersions() {
  const std::string put = RevisionKey(0, 0);
  const std::string tombstone = put + "t";
  const std::size_t end = std::min(plan_->versions().size(), pass_->versions + kMeasuredPerStep);
  while (pass_->versions < end) {
    const PlannedVersion& version = plan_->versions()[pass_->versions++];
    FIRN_TRY(pass_->writer.AddSized(version.is_delete ? tombstone : put, version.bytes));
  }
  return {};
}

Result<void> SnapshotExport::WriteVersions() {
  std::vector<std::string> names;
  std::vector<SequenceNumber> sequences;
  std::uint64_t bytes = 0;
  for (std::size_t i = pass_->versions;
       i < plan_->versions().size() && names.size() < kExportBatchVersions &&
       bytes < kExportBatchBytes;
       ++i) {
    const PlannedVersion& version = plan_->versions()[i];
    names.push_back(etcd::KeyRowName(plan_->KeyOf(version)));
    sequences.push_back({std::max(version.sequence, now_.state.compacted_sequence)});
    bytes += version.bytes;
  }
  const auto read = [this](const std::vector<std::string>& rows,
                           std::span<const SequenceNumber> at) {
    return now_.engine->MultiGetAt(std::vector<std::string_view>(rows.begin(), rows.end()), at,
                                   SIZE_MAX, ReadCaching::kKeys);
  };
  FIRN_TRY_ASSIGN(const auto key_rows, read(names, sequences));
  std::vector<etcd::KeyValue> batch;
  std::vector<std::string> value_names;
  std::vector<SequenceNumber> value_sequences;
  for (std::size_t i = 0; i < names.size(); ++i) {
    etcd::KeyValue& kv = batch.emplace_back(etcd::KeyValue{.key = etcd::KeyOfRow(names[i])});
    if (const std::optional<std::string>& row = key_rows[i]) {
      FIRN_TRY_ASSIGN(kv.row, etcd::DecodeKeyRow(*row));
      kv.value = kv.row.value;
    }
    if (kv.row.has_value_row) {
      value_names.push_back(etcd::ValueRowName(kv.key));
      value_sequences.push_back(sequences[i]);
    }
  }
  FIRN_TRY_ASSIGN(const auto values, read(value_names, value_sequences));
  auto value = values.begin();
  for (etcd::KeyValue& kv : batch) {
    if (kv.row.has_value_row) {
      const std::optional<std::string>& row = *value++;
      kv.value = row ? std::string_view(*row) : std::string_view();
    }
    FIRN_TRY(WriteVersion(plan_->versions()[pass_->versions++], kv));
  }
  return {};
}

// A missing row changes the size.
Result<void> SnapshotExport::WriteVersion(const PlannedVersion& version, const etcd::KeyValue& kv) {
  mvccpb::KeyValue proto;
  FillKey(kv, proto);
  const std::string bytes = proto.SerializeAsString();
  if (bytes.size() != version.bytes) {
    return ChangedDuringExport();
  }
  const std::uint64_t revision =
      version.is_delete ? plan_->revisions_of_deletes()[pass_->deletes++] : kv.row.mod_revision;
  pass_->change = std::exchange(pass_->revision, revision) == revision ? pass_->change + 1 : 0;
  return pass_->writer.Add(RevisionKey(revision, pass_->change) + (version.is_delete ? "t" : ""),
                           bytes);
}

Result<bool> SnapshotExport::WriteLeases() {
  if (!pass_->leases) {
    FIRN_TRY(pass_->writer.BeginBucket("lease"));
    pass_->leases = latest_.Open(etcd::LeaseRows());
  }
  etcd::RowCursor& row = *pass_->leases;
  for (std::size_t count = 0; count < kLeasesPerStep && row.valid(); ++count, row.Next()) {
    FIRN_TRY_ASSIGN(const std::uint64_t seconds, etcd::DecodeLeaseRow(row.value()));
    const std::uint64_t id = etcd::LeaseOfRow(row.name());
    leasepb::Lease proto;
    proto.set_id(static_cast<std::int64_t>(id));
    proto.set_ttl(static_cast<std::int64_t>(seconds));
    FIRN_TRY(pass_->writer.Add(BigEndian(id), proto.SerializeAsString()));
  }
  FIRN_TRY(row.status());
  return row.valid();
}

Result<void> SnapshotExport::FinishPass() {
  etcd::BoltWriter& writer = pass_->writer;
  FIRN_TRY(writer.BeginBucket("meta"));
  if (now_.state.compacted > 0) {
    const std::string compacted = RevisionKey(static_cast<std::uint64_t>(now_.state.compacted), 0);
    FIRN_TRY(writer.Add("finishedCompactRev", compacted));
    FIRN_TRY(writer.Add("scheduledCompactRev", compacted));
  }
  FIRN_TRY_ASSIGN(const std::string header, writer.Finish());
  if (stage_ == Stage::kContent) {
    stage_ = Stage::kDone;
    return header == header_ ? Result<void>() : ChangedDuringExport();
  }
  view_.reset();
  header_ = header;
  file_bytes_ = writer.file_bytes();
  output_ = header.substr(etcd::BoltWriter::Preamble().size());
  return BeginPass(Stage::kContent, [this](std::string_view bytes) -> Result<void> {
    output_ += bytes;
    return {};
  });
}

}  // namespace firn::server
