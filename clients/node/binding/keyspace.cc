// SPDX-License-Identifier: Apache-2.0
#include "keyspace.h"

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "classes.h"
#include "operation.h"
#include "scan.h"
#include "snapshot.h"
#include "values.h"

namespace firn::node {
namespace {

// Returns the snapshot passed from JavaScript, or takes a new one.
Snapshot SnapshotOf(const Napi::Value& value, const Database& database) {
  const HeldSnapshot* const held = HeldSnapshot::Of(value);
  return held != nullptr ? held->snapshot() : database.TakeSnapshot();
}

// Deletes the first `limit` keys of the scan, or all if negative.
Result<void> ClearSome(Database& database, const ScanOptions& scan, std::int64_t limit,
                       const WriteOptions& options) {
  WriteBatch batch;
  Iterator iterator = database.NewIterator(scan);
  iterator.SkipValues();
  for (scan.reverse ? iterator.SeekToLast() : iterator.SeekToFirst();
       iterator.valid() && limit != 0; scan.reverse ? iterator.Prev() : iterator.Next()) {
    batch.Delete(iterator.key());
    --limit;
  }
  const Result<void> read = iterator.status();
  return read ? database.Write(batch, options) : read;
}

}  // namespace

Napi::Function HeldKeyspace::Define(Napi::Env env) {
  using Self = HeldKeyspace;
  return DefineClass(
      env, "Keyspace",
      {InstanceMethod<&Self::Close>("close"), InstanceMethod<&Self::Get>("get"),
       InstanceMethod<&Self::GetSync>("getSync"), InstanceMethod<&Self::GetMany>("getMany"),
       InstanceMethod<&Self::HasMany>("hasMany"), InstanceMethod<&Self::Put>("put"),
       InstanceMethod<&Self::Delete>("del"), InstanceMethod<&Self::Write>("write"),
       InstanceMethod<&Self::Clear>("clear"), InstanceMethod<&Self::Estimate>("estimate"),
       InstanceMethod<&Self::Compact>("compact"), InstanceMethod<&Self::NewScan>("scan"),
       InstanceMethod<&Self::NewSnapshot>("snapshot")});
}

Napi::Object HeldKeyspace::New(Napi::Env env, std::shared_ptr<Database> keyspace,
                               const Queues& queues) {
  const Napi::Object object = Classes::Of(env).keyspace.New({});
  HeldKeyspace& held = *Unwrap(object);
  held.keyspace_ = std::move(keyspace);
  held.queues_ = queues;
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
  return queues_.writes->Add(Env(), [keyspace = std::exchange(keyspace_, {})]() mutable {
    keyspace = nullptr;
    return Result<void>();
  });
}

Napi::Value HeldKeyspace::Get(const Napi::CallbackInfo& info) {  // key, snapshot, fill, as text
  auto get = [keyspace = keyspace(), key = BytesOf(info[0]),
              snapshot = SnapshotOf(info[1], *keyspace()), fill = info[2].ToBoolean().Value()] {
    return keyspace->Get(key, {.snapshot = &snapshot, .fill_cache = fill});
  };
  return queues_.reads->AddWithValue(Env(), std::move(get), ValueConverter(info[3].ToBoolean()));
}

Napi::Value HeldKeyspace::GetSync(const Napi::CallbackInfo& info) {  // As for Get.
  const std::string key = BytesOf(info[0]);
  const HeldSnapshot* const held = HeldSnapshot::Of(info[1]);
  const auto got =
      keyspace()->GetPinned(key, {.snapshot = held != nullptr ? &held->snapshot() : nullptr,
                                  .fill_cache = info[2].ToBoolean()});
  if (!got) {
    throw ErrorOf(info.Env(), got.error());
  }
  return *got ? ValueOf(info.Env(), (*got)->view(), info[3].ToBoolean()) : info.Env().Undefined();
}

// `read` is Database::MultiGet or Database::MultiContains.
template <typename Read, typename Convert>
Napi::Value HeldKeyspace::ReadMany(const Napi::CallbackInfo& info, Read read, Convert convert) {
  return queues_.reads->AddWithValue(
      Env(),
      [read, keyspace = keyspace(), keys = KeysOf(info[0]),
       snapshot = SnapshotOf(info[1], *keyspace()), fill = info[2].ToBoolean().Value()] {
        const std::vector<std::string_view> views(keys.begin(), keys.end());
        return std::invoke(read, *keyspace, views,
                           ReadOptions{.snapshot = &snapshot, .fill_cache = fill});
      },
      [convert](Napi::Env env, const auto& values) { return ArrayOf(env, values, convert); });
}

Napi::Value HeldKeyspace::GetMany(const Napi::CallbackInfo& info) {  // As for Get.
  return ReadMany(info, &Database::MultiGet, ValueConverter(info[3].ToBoolean()));
}

Napi::Value HeldKeyspace::HasMany(const Napi::CallbackInfo& info) {  // keys, snapshot, fill
  return ReadMany(info, &Database::MultiContains, [](Napi::Env, bool found) { return found; });
}

template <typename Work>
Napi::Value HeldKeyspace::AddWrite(Work work) {
  return queues_.writes->Add(
      Env(), [keyspace = keyspace(), work = std::move(work)]() mutable { return work(*keyspace); });
}

Napi::Value HeldKeyspace::Put(const Napi::CallbackInfo& info) {  // key, value, sync, time to live
  WriteOptions options = WriteOptionsOf(info[2]);
  options.expire_after = DurationOf(info[3]);
  return AddWrite([key = BytesOf(info[0]), value = BytesOf(info[1]), options](Database& keyspace) {
    return keyspace.Put(key, value, options);
  });
}

Napi::Value HeldKeyspace::Delete(const Napi::CallbackInfo& info) {  // key, sync
  return AddWrite([key = BytesOf(info[0]), options = WriteOptionsOf(info[1])](Database& keyspace) {
    return keyspace.Delete(key, options);
  });
}

Napi::Value HeldKeyspace::Write(const Napi::CallbackInfo& info) {  // See ForEachOperation; sync
  WriteBatch batch;
  const Database* const own = keyspace().get();
  const Database* current = own;
  const std::chrono::system_clock::time_point now(MonotonicClock().UnixNow());
  ForEachOperation(info, [&](const Operation& operation) {
    const Database* const target = operation.keyspace ? operation.keyspace.get() : own;
    if (std::exchange(current, target) != target) {
      batch.For(*target);
    }
    if (!operation.value) {
      batch.Delete(operation.key);
    } else if (operation.expire_after) {
      batch.Put(operation.key, *operation.value, now + *operation.expire_after);
    } else {
      batch.Put(operation.key, *operation.value);
    }
  });
  return AddWrite([batch = std::move(batch), options = WriteOptionsOf(info[3])](
                      Database& keyspace) { return keyspace.Write(batch, options); });
}

Napi::Value HeldKeyspace::Clear(const Napi::CallbackInfo& info) {  // options, snapshot
  const auto given = info[0].As<Napi::Object>();
  ScanOptions range = RangeOf(given);
  const WriteOptions options = WriteOptionsOf(given.Get("sync"));
  const std::int64_t limit = given.Get("limit").ToNumber().Int64Value();
  if (IsEmptyRange(range)) {
    return AddWrite([](Database&) { return Result<void>(); });
  }
  const HeldSnapshot* const held = HeldSnapshot::Of(info[1]);
  if (limit < 0 && held == nullptr) {
    return AddWrite([range, options](Database& keyspace) {
      return keyspace.DeleteRange(range.lower, range.upper, options);
    });
  }
  // A snapshot taken here would lack the earlier writes that are still queued.
  std::optional<Snapshot> snapshot;
  if (held != nullptr) {
    snapshot.emplace(held->snapshot());
  }
  return AddWrite([range, limit, options, snapshot](Database& keyspace) mutable {
    range.snapshot = snapshot ? &*snapshot : nullptr;
    return ClearSome(keyspace, range, limit, options);
  });
}

Napi::Value HeldKeyspace::Estimate(const Napi::CallbackInfo& info) {  // lower, upper
  return queues_.reads->AddWithValue(
      Env(),
      [keyspace = keyspace(), lower = BytesOf(info[0]), upper = BytesOf(info[1])] {
        return keyspace->Estimate(lower, upper);
      },
      [](Napi::Env env, const RangeEstimate& estimate) {
        return Napi::Number::New(env, static_cast<double>(estimate.bytes));
      });
}

// Runs on the read queue, so that it does not block writes.
Napi::Value HeldKeyspace::Compact(const Napi::CallbackInfo& info) {  // lower, upper
  return queues_.reads->Add(
      Env(), [keyspace = keyspace(), lower = BytesOf(info[0]), upper = BytesOf(info[1])] {
        const auto compacted = keyspace->CompactRange(lower, upper);
        return compacted ? Result<void>() : compacted.error();
      });
}

Napi::Value HeldKeyspace::NewScan(const Napi::CallbackInfo& info) {  // options, snapshot
  // Creating an iterator on a closed snapshot is allowed. abstract-level rejects its first read.
  if (const HeldSnapshot* const held = HeldSnapshot::Of(info[1]); held && !held->is_open()) {
    return Scan::New(Env());
  }
  const Snapshot snapshot = SnapshotOf(info[1], *keyspace());
  auto state = std::make_shared<ScanState>(info[0].As<Napi::Object>());
  ScanOptions options = state->options;
  options.snapshot = &snapshot;
  state->iterator = keyspace()->NewIterator(options);
  return Scan::New(Env(), std::move(state), queues_.reads);
}

Napi::Value HeldKeyspace::NewSnapshot(const Napi::CallbackInfo& /*info*/) {
  return HeldSnapshot::New(Env(), *keyspace());
}

}  // namespace firn::node
