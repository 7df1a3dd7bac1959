// SPDX-License-Identifier: Apache-2.0
#include "database.h"

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "scan.h"
#include "values.h"

namespace firn::node {
namespace {

// Returns the snapshot passed from JavaScript, or takes a new one.
Snapshot SnapshotOf(const Napi::Value& value, const Database& database) {
  return value.IsObject() ? HeldSnapshot::Unwrap(value.As<Napi::Object>())->snapshot()
                          : database.TakeSnapshot();
}

WriteOptions WriteOptionsOf(const Napi::Value& sync) {
  return {.durability = sync.ToBoolean() ? std::optional(Durability::kDisk) : std::nullopt};
}

Options OptionsOf(const Napi::Object& given) {
  Options options;
  options.create_if_missing = given.Get("createIfMissing").ToBoolean();
  options.error_if_exists = given.Get("errorIfExists").ToBoolean();
  if (given.Get("compression").IsBoolean() && !given.Get("compression").ToBoolean()) {
    options.compression = Compression::kNone;
  }
  if (given.Get("memoryBudgetBytes").IsNumber()) {
    options.memory_budget_bytes =
        static_cast<std::size_t>(given.Get("memoryBudgetBytes").ToNumber().Int64Value());
  }
  if (given.Get("writeBufferSize").IsNumber()) {
    options.memtable_bytes =
        static_cast<std::size_t>(given.Get("writeBufferSize").ToNumber().Int64Value());
  }
  return options;
}

// Deletes the first `limit` keys that the scan's snapshot has in the range, or all if negative.
Result<void> ClearSome(Database& database, const ScanOptions& scan, std::int64_t limit) {
  WriteBatch batch;
  Iterator iterator = database.NewIterator(scan);
  for (scan.reverse ? iterator.SeekToLast() : iterator.SeekToFirst();
       iterator.valid() && limit != 0; scan.reverse ? iterator.Prev() : iterator.Next()) {
    batch.Delete(iterator.key());
    --limit;
  }
  const Result<void> read = iterator.status();
  return read ? database.Write(batch) : read;
}

}  // namespace

Napi::Function HeldDatabase::Define(Napi::Env env) {
  return DefineClass(
      env, "Database",
      {InstanceMethod<&HeldDatabase::Open>("open"), InstanceMethod<&HeldDatabase::Close>("close"),
       InstanceMethod<&HeldDatabase::Get>("get"), InstanceMethod<&HeldDatabase::GetSync>("getSync"),
       InstanceMethod<&HeldDatabase::GetMany>("getMany"),
       InstanceMethod<&HeldDatabase::HasMany>("hasMany"), InstanceMethod<&HeldDatabase::Put>("put"),
       InstanceMethod<&HeldDatabase::Delete>("del"), InstanceMethod<&HeldDatabase::Write>("write"),
       InstanceMethod<&HeldDatabase::Clear>("clear"),
       InstanceMethod<&HeldDatabase::Estimate>("estimate"),
       InstanceMethod<&HeldDatabase::Compact>("compact"),
       InstanceMethod<&HeldDatabase::Describe>("describe"),
       InstanceMethod<&HeldDatabase::NewScan>("scan"),
       InstanceMethod<&HeldDatabase::NewSnapshot>("snapshot")});
}

Napi::Value HeldDatabase::Open(const Info& info) {
  const auto opened = std::make_shared<std::shared_ptr<Database>>();
  const auto self = std::make_shared<Napi::Reference<Napi::Value>>(Napi::Persistent(info.This()));
  Task task;
  task.run = [directory = BytesOf(info[0]), options = OptionsOf(info[1].As<Napi::Object>()),
              opened]() -> Result<void> {
    Result<Database> database = Database::Open(directory, options);
    if (!database) {
      Error error = std::move(database).error();
      if (error.code == ErrorCode::kNotFound) {
        error.context = "the database does not exist: " + error.context;
      }
      return error;
    }
    *opened = std::make_shared<Database>(*std::move(database));
    return {};
  };
  task.answer = [this, opened, self](Napi::Env env) {
    database_ = *opened;
    return env.Undefined();
  };
  return writes_->Add(info.Env(), std::move(task));
}

// Closes after all pending operations. The JavaScript side issues no new ones.
Napi::Value HeldDatabase::Close(const Info& info) {
  const Napi::Env env = info.Env();
  const auto deferred = Napi::Promise::Deferred::New(env);
  const auto self = std::make_shared<Napi::Reference<Napi::Value>>(Napi::Persistent(info.This()));
  reads_->WhenIdle([this, env, deferred, self] {
    const auto database = std::make_shared<std::shared_ptr<Database>>(std::exchange(database_, {}));
    deferred.Resolve(writes_->Add(env, {.run =
                                            [database] {
                                              if (!*database) {
                                                return Result<void>();
                                              }
                                              Result<void> closed = (*database)->Close();
                                              database->reset();
                                              return closed;
                                            },
                                        .answer = nullptr}));
  });
  return deferred.Promise();
}

Napi::Value HeldDatabase::Get(const Info& info) {
  const auto found = std::make_shared<std::optional<std::string>>();
  return reads_->Add(
      info.Env(), {.run = [database = database(), key = BytesOf(info[0]),
                           snapshot = SnapshotOf(info[2], *database()), found]() -> Result<void> {
                     auto got = database->Get(key, {.snapshot = &snapshot});
                     if (!got) {
                       return std::move(got).error();
                     }
                     *found = *std::move(got);
                     return {};
                   },
                   .answer =
                       [found, as_text = info[1].ToBoolean().Value()](Napi::Env env) {
                         return *found ? ValueOf(env, **found, as_text) : env.Undefined();
                       }});
}

Napi::Value HeldDatabase::GetSync(const Info& info) {
  const std::string key = BytesOf(info[0]);
  const Snapshot* const snapshot =
      info[2].IsObject() ? &HeldSnapshot::Unwrap(info[2].As<Napi::Object>())->snapshot() : nullptr;
  const auto got = database()->GetPinned(key, {.snapshot = snapshot});
  if (!got) {
    Check(info.Env(), got.error());
  }
  return *got ? ValueOf(info.Env(), (*got)->view(), info[1].ToBoolean()) : info.Env().Undefined();
}

Napi::Value HeldDatabase::ReadMany(
    const Info& info, const Napi::Value& snapshot,
    std::function<Napi::Value(Napi::Env, const std::optional<std::string>&)> each) {
  const auto given = info[0].As<Napi::Array>();
  std::vector<std::string> keys;
  keys.reserve(given.Length());
  for (std::uint32_t i = 0; i < given.Length(); ++i) {
    keys.push_back(BytesOf(given.Get(i)));
  }
  const auto found = std::make_shared<std::vector<std::optional<std::string>>>();
  return reads_->Add(info.Env(),
                     {.run = [database = database(), keys = std::move(keys),
                              taken = SnapshotOf(snapshot, *database()), found]() -> Result<void> {
                        const std::vector<std::string_view> views(keys.begin(), keys.end());
                        auto got = database->MultiGet(views, {.snapshot = &taken});
                        if (!got) {
                          return std::move(got).error();
                        }
                        *found = *std::move(got);
                        return {};
                      },
                      .answer = [found, each = std::move(each)](Napi::Env env) -> Napi::Value {
                        const Napi::Array answer = Napi::Array::New(env, found->size());
                        std::uint32_t index = 0;
                        for (const auto& value : *found) {
                          answer.Set(index++, each(env, value));
                        }
                        return answer;
                      }});
}

Napi::Value HeldDatabase::GetMany(const Info& info) {
  return ReadMany(info, info[2],
                  [as_text = info[1].ToBoolean().Value()](Napi::Env env,
                                                          const std::optional<std::string>& value) {
                    return value ? ValueOf(env, *value, as_text) : env.Undefined();
                  });
}

Napi::Value HeldDatabase::HasMany(const Info& info) {
  return ReadMany(info, info[1],
                  [](Napi::Env env, const std::optional<std::string>& value) -> Napi::Value {
                    return Napi::Boolean::New(env, value.has_value());
                  });
}

Napi::Value HeldDatabase::AddWrite(const Info& info, Work work) {
  return writes_->Add(info.Env(), {.run = [database = database(),
                                           work = std::move(work)] { return work(*database); },
                                   .answer = nullptr});
}

Napi::Value HeldDatabase::Put(const Info& info) {
  return AddWrite(
      info, [key = BytesOf(info[0]), value = BytesOf(info[1]), options = WriteOptionsOf(info[2])](
                Database& database) { return database.Put(key, value, options); });
}

Napi::Value HeldDatabase::Delete(const Info& info) {
  return AddWrite(info, [key = BytesOf(info[0]), options = WriteOptionsOf(info[1])](
                            Database& database) { return database.Delete(key, options); });
}

Napi::Value HeldDatabase::Write(const Info& info) {
  const auto operations = info[0].As<Napi::Array>();
  WriteBatch batch;
  for (std::uint32_t i = 0; i < operations.Length(); ++i) {
    const Napi::HandleScope scope(info.Env());
    const auto operation = operations.Get(i).As<Napi::Object>();
    const std::string key = BytesOf(operation.Get("key"));
    if (operation.Get("type").ToString().Utf8Value() == "put") {
      batch.Put(key, BytesOf(operation.Get("value")));
    } else {
      batch.Delete(key);
    }
  }
  return AddWrite(info, [batch = std::move(batch), options = WriteOptionsOf(info[1])](
                            Database& database) { return database.Write(batch, options); });
}

Napi::Value HeldDatabase::Clear(const Info& info) {
  const auto options = info[0].As<Napi::Object>();
  const Range range(options);
  const std::int64_t limit = options.Get("limit").ToNumber().Int64Value();
  if (range.upper && range.lower >= *range.upper) {
    return AddWrite(info, [](Database&) { return Result<void>(); });
  }
  if (limit < 0 && !info[1].IsObject()) {
    return AddWrite(info, [range](Database& database) {
      return database.DeleteRange(range.lower, range.upper);
    });
  }
  ScanOptions scan;
  scan.lower = range.lower;
  scan.upper = range.upper;
  scan.reverse = options.Get("reverse").ToBoolean();
  return AddWrite(
      info, [scan, limit, snapshot = SnapshotOf(info[1], *database())](Database& database) mutable {
        scan.snapshot = &snapshot;
        return ClearSome(database, scan, limit);
      });
}

Napi::Value HeldDatabase::Estimate(const Info& info) {
  const auto bytes = std::make_shared<std::uint64_t>();
  return reads_->Add(info.Env(), {.run = [database = database(), lower = BytesOf(info[0]),
                                          upper = BytesOf(info[1]), bytes]() -> Result<void> {
                                    const auto estimate = database->Estimate(lower, upper);
                                    if (!estimate) {
                                      return estimate.error();
                                    }
                                    *bytes = estimate->bytes;
                                    return {};
                                  },
                                  .answer = [bytes](Napi::Env env) -> Napi::Value {
                                    return Napi::Number::New(env, static_cast<double>(*bytes));
                                  }});
}

// Runs on the read queue, so that it does not block writes.
Napi::Value HeldDatabase::Compact(const Info& info) {
  return reads_->Add(info.Env(), {.run = [database = database(), lower = BytesOf(info[0]),
                                          upper = BytesOf(info[1])]() -> Result<void> {
                                    const auto compacted = database->CompactRange(lower, upper);
                                    return compacted ? Result<void>() : compacted.error();
                                  },
                                  .answer = nullptr});
}

Napi::Value HeldDatabase::Describe(const Info& info) {
  return Napi::String::New(info.Env(), firn::Describe(database()->GetStatistics()));
}

Napi::Value HeldDatabase::NewScan(const Info& info) {
  const Napi::Object scan = info.Env().GetInstanceData<Classes>()->scan.New({});
  // Creating an iterator on a closed snapshot is allowed. abstract-level rejects its first read.
  if (info[1].IsObject() && !HeldSnapshot::Unwrap(info[1].As<Napi::Object>())->is_open()) {
    return scan;
  }
  const Snapshot snapshot = SnapshotOf(info[1], *database());
  Scan::Unwrap(scan)->Begin(*database(), info[0].As<Napi::Object>(), &snapshot, reads_);
  return scan;
}

Napi::Value HeldDatabase::NewSnapshot(const Info& info) {
  const Napi::Object snapshot = info.Env().GetInstanceData<Classes>()->snapshot.New({});
  HeldSnapshot::Unwrap(snapshot)->Take(*database());
  return snapshot;
}

}  // namespace firn::node
