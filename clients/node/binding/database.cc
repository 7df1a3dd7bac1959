// SPDX-License-Identifier: Apache-2.0
//
// The native side of an abstract-level database, its snapshots and iterators. Reads and writes run
// on worker threads. Writes are applied in call order, and a read sees every write that had
// resolved when it was called.
#include "firn/database.h"

#include <napi.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "archive.h"
#include "open.h"
#include "options.h"
#include "values.h"
#include "work_queue.h"

namespace firn::node {
namespace {

using Info = Napi::CallbackInfo;

// Constructors of the classes that native code instantiates.
struct Classes {
  Napi::FunctionReference scan;
  Napi::FunctionReference snapshot;
};

class HeldSnapshot final : public Napi::ObjectWrap<HeldSnapshot> {
 public:
  static Napi::Function Define(Napi::Env env) {
    return DefineClass(env, "Snapshot", {InstanceMethod<&HeldSnapshot::Close>("close")});
  }
  explicit HeldSnapshot(const Info& info) : Napi::ObjectWrap<HeldSnapshot>(info) {}

  void Take(const Database& database) { snapshot_.emplace(database.TakeSnapshot()); }
  bool is_open() const { return snapshot_.has_value(); }
  const Snapshot& snapshot() const {
    return *CheckOpen(Env(), snapshot_, "LEVEL_SNAPSHOT_NOT_OPEN");
  }

 private:
  void Close(const Info& /*info*/) { snapshot_.reset(); }

  std::optional<Snapshot> snapshot_;
};

class Scan final : public Napi::ObjectWrap<Scan> {
 public:
  static Napi::Function Define(Napi::Env env) {
    return DefineClass(env, "Scan",
                       {InstanceMethod<&Scan::Next>("next"), InstanceMethod<&Scan::Seek>("seek"),
                        InstanceMethod<&Scan::Close>("close")});
  }
  explicit Scan(const Info& info) : Napi::ObjectWrap<Scan>(info) {}

  // Completes construction.
  void Begin(const Database& database, const Napi::Object& options, const Snapshot* snapshot,
             std::shared_ptr<WorkQueue> queue) {
    ScanOptions scan = RangeOf(options);
    scan.snapshot = snapshot;
    scan.fill_cache = options.Get("fillCache").ToBoolean();
    state_ = std::make_shared<State>(State{.iterator = database.NewIterator(scan),
                                           .lower = scan.lower,
                                           .upper = scan.upper,
                                           .reverse = options.Get("reverse").ToBoolean(),
                                           .keys = options.Get("keys").ToBoolean(),
                                           .values = options.Get("values").ToBoolean()});
    if (!state_->values) {
      state_->iterator.SkipValues();
    }
    queue_ = std::move(queue);
    key_as_text_ = options.Get("keyEncoding").ToString().Utf8Value() == "utf8";
    value_as_text_ = options.Get("valueEncoding").ToString().Utf8Value() == "utf8";
  }

 private:
  struct State {
    Iterator iterator;
    std::string lower;
    std::optional<std::string> upper;
    bool reverse;
    bool keys;
    bool values;
    bool started = false;
    std::optional<std::string> target{};  // Pending seek, applied before the next step.
  };
  using Entries = std::vector<std::pair<std::string, std::string>>;

  const std::shared_ptr<State>& Use() const {
    return CheckOpen(Env(), state_, "LEVEL_ITERATOR_NOT_OPEN");
  }

  // Positions the iterator before a step. Step treats a seek outside the range as the end.
  static Result<void> Position(State& state) {
    if (const std::optional<std::string> target = std::exchange(state.target, {})) {
      state.started = true;
      state.reverse ? state.iterator.SeekForPrev(*target) : state.iterator.Seek(*target);
    } else if (!std::exchange(state.started, true)) {
      state.reverse ? state.iterator.SeekToLast() : state.iterator.SeekToFirst();
    }
    return state.iterator.status();
  }

  static Result<Entries> Step(State& state, std::size_t count) {
    constexpr std::size_t kStepBytesMax = std::size_t{1} << 20;
    Entries entries;
    if (state.target &&
        (state.target < state.lower || (state.upper && state.target >= state.upper))) {
      return entries;
    }
    if (Result<void> positioned = Position(state); !positioned) {
      return std::move(positioned).error();
    }
    Iterator& iterator = state.iterator;
    std::size_t bytes = 0;
    while (iterator.valid() && entries.size() < count && bytes < kStepBytesMax) {
      entries.emplace_back(state.keys ? iterator.key() : std::string_view(), iterator.value());
      bytes += entries.back().first.size() + entries.back().second.size();
      state.reverse ? iterator.Prev() : iterator.Next();
    }
    const Result<void> status = iterator.status();
    return status ? Result<Entries>(std::move(entries)) : status.error();
  }

  Napi::Value Next(const Info& info) {
    const std::shared_ptr<State> state = Use();
    const std::size_t count = info[0].ToNumber().Uint32Value();
    const auto convert = [keys = state->keys, values = state->values, key_as_text = key_as_text_,
                          value_as_text = value_as_text_](Napi::Env env, const auto& entry) {
      const Napi::Array pair = Napi::Array::New(env, 2);
      pair.Set(0U, keys ? ValueOf(env, entry.first, key_as_text) : env.Undefined());
      pair.Set(1U, values ? ValueOf(env, entry.second, value_as_text) : env.Undefined());
      return pair;
    };
    return queue_->AddWithValue(
        Env(), [state, count] { return Step(*state, count); },
        [convert](Napi::Env env, const auto& entries) { return ArrayOf(env, entries, convert); });
  }
  void Seek(const Info& info) { Use()->target = BytesOf(info[0]); }
  void Close(const Info& /*info*/) { state_ = nullptr; }

  std::shared_ptr<State> state_;
  std::shared_ptr<WorkQueue> queue_;
  bool key_as_text_ = false;
  bool value_as_text_ = false;
};

// Returns the snapshot passed from JavaScript, or takes a new one.
Snapshot SnapshotOf(const Napi::Value& value, const Database& database) {
  return value.IsObject() ? HeldSnapshot::Unwrap(value.As<Napi::Object>())->snapshot()
                          : database.TakeSnapshot();
}

WriteOptions WriteOptionsOf(const Napi::Value& sync) {
  return {.durability = sync.ToBoolean() ? std::optional(Durability::kDisk) : std::nullopt};
}

// Deletes the first `limit` keys that the scan's snapshot has in the range, or all if negative.
Result<void> ClearSome(Database& database, const ScanOptions& scan, std::int64_t limit) {
  WriteBatch batch;
  Iterator iterator = database.NewIterator(scan);
  iterator.SkipValues();
  for (scan.reverse ? iterator.SeekToLast() : iterator.SeekToFirst();
       iterator.valid() && limit != 0; scan.reverse ? iterator.Prev() : iterator.Next()) {
    batch.Delete(iterator.key());
    --limit;
  }
  const Result<void> read = iterator.status();
  return read ? database.Write(batch) : read;
}

// Converts the result of a point read. A missing key becomes undefined.
auto ValueConverter(bool as_text) {
  return [as_text](Napi::Env env, const std::optional<std::string>& value) {
    return value ? ValueOf(env, *value, as_text) : env.Undefined();
  };
}

class HeldDatabase final : public Napi::ObjectWrap<HeldDatabase> {
 public:
  static Napi::Function Define(Napi::Env env) {
    using Self = HeldDatabase;
    return DefineClass(env, "Database",
                       {InstanceMethod<&Self::Open>("open"),
                        InstanceMethod<&Self::Close>("close"),
                        InstanceMethod<&Self::Get>("get"),
                        InstanceMethod<&Self::GetSync>("getSync"),
                        InstanceMethod<&Self::GetMany>("getMany"),
                        InstanceMethod<&Self::HasMany>("hasMany"),
                        InstanceMethod<&Self::Put>("put"),
                        InstanceMethod<&Self::Delete>("del"),
                        InstanceMethod<&Self::Write>("write"),
                        InstanceMethod<&Self::Clear>("clear"),
                        InstanceMethod<&Self::Estimate>("estimate"),
                        InstanceMethod<&Self::Compact>("compact"),
                        InstanceMethod<&Self::Describe>("describe"),
                        InstanceMethod<&Self::NewScan>("scan"),
                        InstanceMethod<&Self::NewSnapshot>("snapshot"),
                        InstanceMethod<&Self::SetScrub>("setScrub"),
                        InstanceMethod<&Self::CatchUp>("catchUp"),
                        InstanceMethod<&Self::GetReaderStatus>("readerStatus"),
                        InstanceMethod<&Self::SyncArchive>("syncArchive"),
                        InstanceMethod<&Self::GetArchiveStatus>("archiveStatus"),
                        InstanceMethod<&Self::GetScrubStatus>("scrubStatus")});
  }
  explicit HeldDatabase(const Info& info) : Napi::ObjectWrap<HeldDatabase>(info) {}

 private:
  const std::shared_ptr<Database>& database() const {
    return CheckOpen(Env(), database_, "LEVEL_DATABASE_NOT_OPEN");
  }

  Napi::Value Open(const Info& info) {
    const auto self = std::make_shared<Napi::Reference<Napi::Value>>(Napi::Persistent(info.This()));
    return writes_->AddWithValue(
        Env(),
        [open = OpenerOf(BytesOf(info[0]), info[1].As<Napi::Object>())]() -> Result<Opened> {
          Result<Opened> opened = open();
          if (!opened && opened.error().code == ErrorCode::kNotFound) {
            return Error{ErrorCode::kNotFound,
                         "the database does not exist: " + opened.error().context};
          }
          return opened;
        },
        [this, self](Napi::Env env, Opened& opened) {
          database_ = std::make_shared<Database>(std::move(opened.database));
          reader_ = std::move(opened.reader);
          return env.Undefined();
        });
  }

  // Closes after all pending operations. The JavaScript side issues no new ones.
  Napi::Value Close(const Info& info) {
    const Napi::Env env = info.Env();
    const auto deferred = Napi::Promise::Deferred::New(env);
    const auto self = std::make_shared<Napi::Reference<Napi::Value>>(Napi::Persistent(info.This()));
    reads_->WhenIdle([this, env, deferred, self] {
      reader_ = nullptr;
      deferred.Resolve(writes_->Add(env, [database = std::exchange(database_, {})]() mutable {
        // Drops the reference here, off the JavaScript thread.
        return database ? std::exchange(database, {})->Close() : Result<void>();
      }));
    });
    return deferred.Promise();
  }

  Napi::Value Get(const Info& info) {  // key, as text, snapshot
    auto get = [database = database(), key = BytesOf(info[0]),
                snapshot = SnapshotOf(info[2], *database())] {
      return database->Get(key, {.snapshot = &snapshot});
    };
    return reads_->AddWithValue(Env(), std::move(get), ValueConverter(info[1].ToBoolean()));
  }

  Napi::Value GetSync(const Info& info) {  // key, as text, snapshot
    const std::string key = BytesOf(info[0]);
    const Snapshot* const snapshot =
        info[2].IsObject() ? &HeldSnapshot::Unwrap(info[2].As<Napi::Object>())->snapshot()
                           : nullptr;
    const auto got = database()->GetPinned(key, {.snapshot = snapshot});
    if (!got) {
      throw ErrorOf(info.Env(), got.error());
    }
    return *got ? ValueOf(info.Env(), (*got)->view(), info[1].ToBoolean()) : info.Env().Undefined();
  }

  // `read` is Database::MultiGet or Database::MultiContains.
  template <typename Read, typename Convert>
  Napi::Value ReadMany(const Info& info, const Napi::Value& snapshot, Read read, Convert convert) {
    const auto given = info[0].As<Napi::Array>();
    std::vector<std::string> keys;
    keys.reserve(given.Length());
    for (std::uint32_t i = 0; i < given.Length(); ++i) {
      keys.push_back(BytesOf(given.Get(i)));
    }
    return reads_->AddWithValue(
        Env(),
        [read, database = database(), keys = std::move(keys),
         taken = SnapshotOf(snapshot, *database())] {
          const std::vector<std::string_view> views(keys.begin(), keys.end());
          return std::invoke(read, *database, views, ReadOptions{.snapshot = &taken});
        },
        [convert](Napi::Env env, const auto& values) { return ArrayOf(env, values, convert); });
  }

  Napi::Value GetMany(const Info& info) {  // keys, as text, snapshot
    return ReadMany(info, info[2], &Database::MultiGet, ValueConverter(info[1].ToBoolean()));
  }

  Napi::Value HasMany(const Info& info) {  // keys, snapshot
    return ReadMany(info, info[1], &Database::MultiContains,
                    [](Napi::Env, bool found) { return found; });
  }

  template <typename Work>
  Napi::Value AddWrite(Work work) {
    return writes_->Add(Env(), [database = database(), work = std::move(work)]() mutable {
      return work(*database);
    });
  }

  Napi::Value Put(const Info& info) {  // key, value, sync
    return AddWrite([key = BytesOf(info[0]), value = BytesOf(info[1]),
                     options = WriteOptionsOf(info[2])](Database& database) {
      return database.Put(key, value, options);
    });
  }

  Napi::Value Delete(const Info& info) {  // key, sync
    return AddWrite([key = BytesOf(info[0]), options = WriteOptionsOf(info[1])](
                        Database& database) { return database.Delete(key, options); });
  }

  Napi::Value Write(const Info& info) {  // operations, sync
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
    return AddWrite([batch = std::move(batch), options = WriteOptionsOf(info[1])](
                        Database& database) { return database.Write(batch, options); });
  }

  Napi::Value Clear(const Info& info) {  // options, snapshot
    const auto options = info[0].As<Napi::Object>();
    ScanOptions range = RangeOf(options);
    const std::int64_t limit = options.Get("limit").ToNumber().Int64Value();
    if (range.upper && range.lower >= *range.upper) {
      return AddWrite([](Database&) { return Result<void>(); });
    }
    if (limit < 0 && !info[1].IsObject()) {
      return AddWrite(
          [range](Database& database) { return database.DeleteRange(range.lower, range.upper); });
    }
    range.reverse = options.Get("reverse").ToBoolean();
    return AddWrite(
        [range, limit, snapshot = SnapshotOf(info[1], *database())](Database& database) mutable {
          range.snapshot = &snapshot;
          return ClearSome(database, range, limit);
        });
  }

  Napi::Value Estimate(const Info& info) {
    return reads_->AddWithValue(
        Env(),
        [database = database(), lower = BytesOf(info[0]), upper = BytesOf(info[1])] {
          return database->Estimate(lower, upper);
        },
        [](Napi::Env env, const RangeEstimate& estimate) {
          return Napi::Number::New(env, static_cast<double>(estimate.bytes));
        });
  }

  // Runs on the read queue, so that it does not block writes.
  Napi::Value Compact(const Info& info) {
    return reads_->Add(Env(),
                       [database = database(), lower = BytesOf(info[0]), upper = BytesOf(info[1])] {
                         const auto compacted = database->CompactRange(lower, upper);
                         return compacted ? Result<void>() : compacted.error();
                       });
  }

  Napi::Value Describe(const Info& info) {
    return Napi::String::New(info.Env(), firn::Describe(database()->GetStatistics()));
  }

  void SetScrub(const Info& info) {  // bytes per second, pause in milliseconds
    ScrubOptions options;
    ReadCount(info[0], options.bytes_per_second);
    ReadDuration(info[1], options.pause);
    if (const Result<void> set = database()->SetScrub(options); !set) {
      throw ErrorOf(info.Env(), set.error());
    }
  }

  Napi::Value GetScrubStatus(const Info& info) {
    const ScrubStatus status = database()->GetScrubStatus();
    const Napi::Object report = Napi::Object::New(info.Env());
    report.Set("passes", static_cast<double>(status.passes));
    report.Set("bytesRead", static_cast<double>(status.bytes_read));
    if (status.damage) {
      report.Set("damage", status.damage->context);
    }
    return report;
  }

  const std::shared_ptr<Reader>& reader() const {
    if (database() != nullptr && reader_ == nullptr) {
      throw ErrorOf(Env(), {ErrorCode::kInvalidArgument,
                            "the database is not a reader: open it with the option reader"});
    }
    return reader_;
  }

  Napi::Value CatchUp(const Info& info) {  // timeout in milliseconds
    const std::chrono::milliseconds timeout(info[0].ToNumber().Int64Value());
    return reads_->Add(Env(),
                       [following = reader(), timeout] { return following->CatchUp(timeout); });
  }

  Napi::Value GetReaderStatus(const Info& info) {
    const ReaderStatus status = reader()->GetStatus();
    const Napi::Object report = Napi::Object::New(info.Env());
    report.Set("sequence", static_cast<double>(status.sequence));
    report.Set("lag", std::chrono::duration<double, std::milli>(status.lag).count());
    if (status.error) {
      report.Set("error", ErrorOf(info.Env(), *status.error).Value());
    }
    return report;
  }

  // Runs on the read queue, so that it does not block writes.
  Napi::Value SyncArchive(const Info& info) {  // timeout in milliseconds
    const std::chrono::milliseconds timeout(info[0].ToNumber().Int64Value());
    return reads_->Add(Env(),
                       [database = database(), timeout] { return database->SyncArchive(timeout); });
  }

  Napi::Value GetArchiveStatus(const Info& info) {
    const Result<ArchiveStatus> status = database()->GetArchiveStatus();
    if (!status) {
      throw ErrorOf(info.Env(), status.error());
    }
    return ReportOf(info.Env(), *status);
  }

  Napi::Value NewScan(const Info& info) {  // options, snapshot
    const Napi::Object scan = info.Env().GetInstanceData<Classes>()->scan.New({});
    // Creating an iterator on a closed snapshot is allowed. abstract-level rejects its first read.
    if (info[1].IsObject() && !HeldSnapshot::Unwrap(info[1].As<Napi::Object>())->is_open()) {
      return scan;
    }
    const Snapshot snapshot = SnapshotOf(info[1], *database());
    Scan::Unwrap(scan)->Begin(*database(), info[0].As<Napi::Object>(), &snapshot, reads_);
    return scan;
  }

  Napi::Value NewSnapshot(const Info& info) {
    const Napi::Object snapshot = info.Env().GetInstanceData<Classes>()->snapshot.New({});
    HeldSnapshot::Unwrap(snapshot)->Take(*database());
    return snapshot;
  }

  std::shared_ptr<Database> database_;  // Null unless open.
  std::shared_ptr<Reader> reader_;      // Null unless open as a reader.
  const std::shared_ptr<WorkQueue> reads_ = std::make_shared<WorkQueue>(4);
  const std::shared_ptr<WorkQueue> writes_ = std::make_shared<WorkQueue>(1);
};

// As in classic-level, destroying a missing database succeeds.
Napi::Value Destroy(const Info& info) {
  return std::make_shared<WorkQueue>(1)->Add(info.Env(), [directory = BytesOf(info[0])] {
    const Result<void> destroyed = Database::Destroy(directory);
    return destroyed || destroyed.error().code == ErrorCode::kNotFound ? Result<void>() : destroyed;
  });
}

Napi::Object Init(Napi::Env env, Napi::Object exports) {
  auto classes = std::make_unique<Classes>();
  classes->scan = Napi::Persistent(Scan::Define(env));
  classes->snapshot = Napi::Persistent(HeldSnapshot::Define(env));
  env.SetInstanceData(classes.release());
  exports.Set("Database", HeldDatabase::Define(env));
  exports.Set("destroy", Napi::Function::New(env, Destroy));
  exports.Set("checkOptions", Napi::Function::New(env, CheckGivenOptions));
  DefineArchive(env, exports);
  return exports;
}

}  // namespace
}  // namespace firn::node

using firn::node::Init;
NODE_API_MODULE(firn, Init)
