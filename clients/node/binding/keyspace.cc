// SPDX-License-Identifier: Apache-2.0
#include "keyspace.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "bulk_load.h"
#include "changes.h"
#include "classes.h"
#include "db/database_handle.h"
#include "mirror_get.h"
#include "operation.h"
#include "scan.h"
#include "snapshot.h"
#include "values.h"

namespace firn::node {
namespace {

// Returns null for undefined.
SharedSnapshot SnapshotOf(const Napi::Value& value) {
  const HeldSnapshot* const held = HeldSnapshot::Of(value);
  return held != nullptr ? held->snapshot() : nullptr;
}

Operation OperationOf(const Napi::Object& given) {
  Operation operation{.key = BytesOf(given.Get("key"))};
  const std::string type = BytesOf(given.Get("type"));
  if (type == "del") {
    operation.kind = Operation::Kind::kDelete;
  } else if (type == "add") {
    bool is_exact = false;
    operation.kind = Operation::Kind::kAdd;
    operation.delta = given.Get("value").As<Napi::BigInt>().Int64Value(&is_exact);
  } else {
    operation.kind = type == "append" ? Operation::Kind::kAppend : Operation::Kind::kPut;
    operation.value = BytesOf(given.Get("value"));
  }
  return operation;
}

// The outcome of one commit is not that of the whole clear, so the error must have no write ID.
Error PartialClear(std::size_t deleted, const Error& cause) {
  return {ErrorCode::kUnknownOutcome,
          "clear failed after deleting " + std::to_string(deleted) + " keys: " +
              (cause.code == ErrorCode::kUnknownOutcome
                   ? "the next ones may or may not be deleted: read them through this database"
                   : cause.Describe())};
}

// A cluster with an older member refuses the largest batches as unsupported.
bool IsTooLarge(const Error& error) {
  return (error.code == ErrorCode::kInvalidArgument || error.code == ErrorCode::kUnsupported) &&
         error.context.find("; split ") != std::string::npos;
}

// Uses one batch, unless a cluster limits its size.
Result<void> DeleteKeys(Database& database, std::span<const std::string> keys,
                        const WriteOptions& options) {
  const std::size_t count = keys.size();
  for (std::size_t step = count;;) {
    step = std::min(step, keys.size());
    WriteBatch batch;
    for (const std::string& key : keys.first(step)) {
      batch.Delete(key);
    }
    Result<void> written = database.Write(batch, options);
    if (written && step < keys.size()) {
      keys = keys.subspan(step);
    } else if (!written && IsTooLarge(written.error()) && step > 1) {
      step /= 2;
    } else if (!written && (keys.size() < count ||
                            (step < count && written.error().code == ErrorCode::kUnknownOutcome))) {
      return PartialClear(count - keys.size(), written.error());
    } else {
      return written;
    }
  }
}

// Deletes the first `limit` keys of the scan, or all if negative.
Result<void> ClearSome(Database& database, const ScanOptions& scan, std::int64_t limit,
                       const WriteOptions& options) {
  std::vector<std::string> keys;
  Iterator iterator = database.NewIterator(scan);
  iterator.SkipValues();
  for (scan.reverse ? iterator.SeekToLast() : iterator.SeekToFirst();
       iterator.valid() && limit != 0; scan.reverse ? iterator.Prev() : iterator.Next()) {
    keys.emplace_back(iterator.key());
    --limit;
  }
  const Result<void> read = iterator.status();
  return read ? DeleteKeys(database, keys, options) : read;
}

}  // namespace

std::vector<Operation> OperationsOf(const Napi::CallbackInfo& info,
                                    const std::shared_ptr<Database>& own) {
  const auto given = info[0].As<Napi::Array>();
  const bool has_keyspaces = info[1].IsArray();
  const bool has_expiry = info[2].IsArray();
  std::vector<Operation> operations;
  operations.reserve(given.Length());
  for (std::uint32_t i = 0, count = given.Length(); i < count; ++i) {
    const Napi::HandleScope scope(info.Env());
    Operation& operation = operations.emplace_back(OperationOf(given.Get(i).As<Napi::Object>()));
    const Napi::Value keyspace = has_keyspaces ? info[1].As<Napi::Array>().Get(i) : Napi::Value();
    operation.keyspace = keyspace.IsObject() ? HeldKeyspace::Of(keyspace) : own;
    if (has_expiry) {
      operation.expire_after = LifetimeOf(info[2].As<Napi::Array>().Get(i));
    }
  }
  return operations;
}

Napi::Function HeldKeyspace::Define(Napi::Env env) {
  using Self = HeldKeyspace;
  return DefineClass(
      env, "Keyspace",
      {InstanceMethod<&Self::Close>("close"), InstanceMethod<&Self::Get>("get"),
       InstanceMethod<&Self::GetSync>("getSync"), InstanceMethod<&Self::GetMany>("getMany"),
       InstanceMethod<&Self::HasMany>("hasMany"), InstanceMethod<&Self::Put>("put"),
       InstanceMethod<&Self::Delete>("del"), InstanceMethod<&Self::Write>("write"),
       InstanceMethod<&Self::Increment>("increment"), InstanceMethod<&Self::Clear>("clear"),
       InstanceMethod<&Self::Estimate>("estimate"), InstanceMethod<&Self::Compact>("compact"),
       InstanceMethod<&Self::NewScan>("scan"), InstanceMethod<&Self::NewSnapshot>("snapshot"),
       InstanceMethod<&Self::NewChanges>("changes"),
       InstanceMethod<&Self::NewBulkLoad>("bulkLoad")});
}

Napi::Object HeldKeyspace::New(Napi::Env env, std::shared_ptr<Database> keyspace,
                               std::shared_ptr<const Queues> queues) {
  const Napi::Object object = Classes::Of(env).keyspace.New({});
  HeldKeyspace& held = *Unwrap(object);
  held.keyspace_ = std::move(keyspace);
  held.queues_ = std::move(queues);
  return object;
}

const std::shared_ptr<Database>& HeldKeyspace::Of(const Napi::Value& value) {
  return Unwrap(value.As<Napi::Object>())->keyspace();
}

const std::shared_ptr<Database>& HeldKeyspace::keyspace() const {
  return CheckOpen(Env(), &keyspace_, "LEVEL_DATABASE_NOT_OPEN");
}

// Resolves after the pending writes.
Napi::Value HeldKeyspace::Close(const Napi::CallbackInfo& /*info*/) {
  return queues_->writes->AddBlocking(Env(), [keyspace = std::exchange(keyspace_, {})]() mutable {
    keyspace = nullptr;
    return Result<void>();
  });
}

// If the mirror has the answer, it returns that instead of a promise (lib/pacing.js).
template <typename Convert>
Napi::Value HeldKeyspace::ReadKeys(const Napi::CallbackInfo& info, std::vector<std::string> keys,
                                   ReadMode mode, Convert convert) const {
  queues_->WarnOfMirror(Env());
  const SharedSnapshot given = SnapshotOf(info[1]);
  if (given == nullptr && queues_->has_mirror()) {
    const std::vector<std::string_view> views(keys.begin(), keys.end());
    if (async::Values values(keys.size()); GetFromMirror(*keyspace(), views, mode, values)) {
      return convert(Env(), values);
    }
  }
  async::KeyRead read{keyspace(), std::move(keys), mode, info[2].ToBoolean()};
  if (queues_->is_remote) {
    return given ? queues_->steps->AddWithValue(Env(), given->MultiGet(std::move(read)), convert)
                 : queues_->gets->AddWithValue(Env(), queues_->latest->MultiGet(std::move(read)),
                                               convert);
  }
  auto get = [read = std::move(read),
              snapshot = given ? given->snapshot() : keyspace()->TakeSnapshot()] {
    const std::vector<std::string_view> views(read.keys.begin(), read.keys.end());
    return internal::DatabaseHandle::Of(*read.keyspace)
        .MultiGet(views, {.snapshot = &snapshot, .fill_cache = read.fill_cache}, read.mode);
  };
  return queues_->reads->AddWithValue(Env(), std::move(get), convert);
}

Napi::Value HeldKeyspace::Get(const Napi::CallbackInfo& info) {  // key, snapshot, fill, as text
  const auto convert = ValueConverter(info[3].ToBoolean());
  if (queues_->is_remote) {
    return ReadKeys(
        info, {BytesOf(info[0])}, ReadMode::kValues,
        [convert](Napi::Env env, const async::Values& values) { return convert(env, values[0]); });
  }
  const SharedSnapshot given = SnapshotOf(info[1]);
  auto get = [keyspace = keyspace(), key = BytesOf(info[0]), fill = info[2].ToBoolean().Value(),
              snapshot = given ? given->snapshot() : keyspace()->TakeSnapshot()] {
    return keyspace->Get(key, {.snapshot = &snapshot, .fill_cache = fill});
  };
  return queues_->reads->AddWithValue(Env(), std::move(get), convert);
}

Napi::Value HeldKeyspace::GetSync(const Napi::CallbackInfo& info) {  // As for Get.
  queues_->WarnOfMirror(Env());
  const std::string key = BytesOf(info[0]);
  const auto got = keyspace()->GetPinned(
      key, {.snapshot = PointerTo(SnapshotOf(info[1])), .fill_cache = info[2].ToBoolean()});
  if (!got) {
    throw ErrorOf(info.Env(), got.error());
  }
  return *got ? ValueOf(info.Env(), (*got)->view(), info[3].ToBoolean()) : info.Env().Undefined();
}

Napi::Value HeldKeyspace::GetMany(const Napi::CallbackInfo& info) {  // As for Get.
  return ReadKeys(info, KeysOf(info[0]), ReadMode::kValues,
                  ValuesConverter(ReadMode::kValues, info[3].ToBoolean()));
}

Napi::Value HeldKeyspace::HasMany(const Napi::CallbackInfo& info) {  // keys, snapshot, fill
  return ReadKeys(info, KeysOf(info[0]), ReadMode::kKeysOnly,
                  ValuesConverter(ReadMode::kKeysOnly, false));
}

Napi::Value HeldKeyspace::AddWrite(Operation operation,
                                   std::optional<Durability> durability) const {
  std::vector<Operation> operations;
  operations.emplace_back(std::move(operation)).keyspace = keyspace();
  return queues_->AddWrite(Env(), WriteWork(std::move(operations), durability));
}

Napi::Value HeldKeyspace::Put(const Napi::CallbackInfo& info) {  // key, value, sync, time to live
  return AddWrite(
      {.key = BytesOf(info[0]), .value = BytesOf(info[1]), .expire_after = LifetimeOf(info[3])},
      DurabilityOf(info[2]));
}

Napi::Value HeldKeyspace::Delete(const Napi::CallbackInfo& info) {  // key, sync
  return AddWrite({.kind = Operation::Kind::kDelete, .key = BytesOf(info[0])},
                  DurabilityOf(info[1]));
}

Napi::Value HeldKeyspace::Write(const Napi::CallbackInfo& info) {  // See OperationsOf; sync
  return queues_->AddWrite(Env(), WriteWork(OperationsOf(info, keyspace()), DurabilityOf(info[3])));
}

Napi::Value HeldKeyspace::Increment(
    const Napi::CallbackInfo& info) {  // As for Write, with one add.
  std::vector<Operation> operations = OperationsOf(info, keyspace());
  const auto sum = operations.at(0).sum = std::make_shared<std::int64_t>();
  Work work = WriteWork(std::move(operations), DurabilityOf(info[3]));
  work.make_value = [sum](Napi::Env env) { return Napi::BigInt::New(env, *sum); };
  return queues_->AddWrite(Env(), std::move(work));
}

Napi::Value HeldKeyspace::Clear(const Napi::CallbackInfo& info) {  // options, snapshot
  const auto given = info[0].As<Napi::Object>();
  ScanOptions range = RangeOf(given);
  const std::optional<Durability> durability = DurabilityOf(given.Get("sync"));
  const std::int64_t limit = given.Get("limit").ToNumber().Int64Value();
  if (IsEmptyRange(range)) {
    return queues_->AddWrite(Env(), WriteWork({}, Durability::kProcess));
  }
  // A snapshot taken here would lack the earlier writes that are still queued.
  const SharedSnapshot snapshot = SnapshotOf(info[1]);
  if (limit < 0 && snapshot == nullptr) {
    return AddWrite(
        {.kind = Operation::Kind::kDeleteRange, .key = range.lower, .value = range.upper},
        durability);
  }
  auto clear = [keyspace = keyspace(), range, limit, durability, snapshot]() mutable {
    range.snapshot = PointerTo(snapshot);
    return ClearSome(*keyspace, range, limit, {.durability = durability});
  };
  return queues_->AddWrite(Env(), {.run = std::move(clear)});
}

Napi::Value HeldKeyspace::Estimate(const Napi::CallbackInfo& info) {  // lower, upper
  return queues_->reads->AddWithValue(
      Env(),
      [keyspace = keyspace(), lower = BytesOf(info[0]), upper = BytesOf(info[1])] {
        return keyspace->Estimate(lower, upper);
      },
      [](Napi::Env env, const RangeEstimate& estimate) { return NumberOf(env, estimate.bytes); });
}

Napi::Value HeldKeyspace::Compact(const Napi::CallbackInfo& info) {  // lower, upper
  return queues_->compactions->AddBlocking(
      Env(), [keyspace = keyspace(), lower = BytesOf(info[0]), upper = BytesOf(info[1])] {
        const auto compacted = keyspace->CompactRange(lower, upper);
        return compacted ? Result<void>() : compacted.error();
      });
}

Napi::Value HeldKeyspace::NewScan(const Napi::CallbackInfo& info) {  // options, snapshot
  queues_->WarnOfMirror(Env());
  // Creating an iterator on a closed snapshot is allowed. abstract-level rejects its first read.
  if (const HeldSnapshot* const held = HeldSnapshot::Of(info[1]); held && !held->is_open()) {
    return Scan::NewClosed(Env());
  }
  const SharedSnapshot snapshot = SnapshotOf(info[1]);
  return Scan::New(info[0].As<Napi::Object>(),
                   {.source = snapshot ? *snapshot : *queues_->latest,
                    .keyspace = keyspace(),
                    .steps = queues_->steps,
                    .blocks = !queues_->is_remote,
                    .opens = queues_->is_remote && !snapshot ? queues_->opens.get() : nullptr});
}

Napi::Value HeldKeyspace::NewSnapshot(const Napi::CallbackInfo& /*info*/) {
  queues_->WarnOfMirror(Env());
  return HeldSnapshot::New(Env(), *keyspace(), *queues_);
}

Napi::Value HeldKeyspace::NewBulkLoad(const Napi::CallbackInfo& /*info*/) {
  return HeldBulkLoad::New(Env(), keyspace(), queues_);
}

Napi::Value HeldKeyspace::NewChanges(const Napi::CallbackInfo& info) {
  return HeldChanges::New(info, keyspace(), *queues_);
}

}  // namespace firn::node
