// SPDX-License-Identifier: Apache-2.0
#include "database.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "archive.h"
#include "base/clock.h"
#include "classes.h"
#include "db/database_handle.h"
#include "db/remote/remote_database.h"
#include "firn/database.h"
#include "keyspace.h"
#include "local_copy.h"
#include "open.h"
#include "queues.h"
#include "transaction.h"
#include "values.h"
#include "work_queue.h"

namespace firn::node {
namespace {

Napi::Value DescribeCopy(Napi::Env env, const LocalCopy& copy) {
  const Napi::Object described = Napi::Object::New(env);
  described.Set("directory", copy.directory);
  described.Set("warning", copy.warning.value_or(""));
  return described;
}

// A strict database stops before it makes a copy that would get a warning.
Result<void> CheckStrictCopy(const Database& database, bool is_strict, const std::string& copy) {
  const std::optional<std::string> warning =
      is_strict && !database.is_remote() ? WarningForCopy(database, copy) : std::nullopt;
  if (warning) {
    return Error{ErrorCode::kInvalidArgument, *warning + ". 'strict: true' refuses such a copy"};
  }
  return {};
}

bool SyncsByDefault(const Database& database) {
  if (database.is_remote()) {
    return false;
  }
  const Options& options = internal::DatabaseHandle::Of(database).engine().options();
  return options.wal && options.durability == Durability::kDisk;
}

using Info = Napi::CallbackInfo;

// Closing a connection takes a round trip, for which the garbage collector must not wait. Only a
// closed database can lose its last owner on another thread.
std::shared_ptr<Database> Share(Database database, const std::shared_ptr<async::Loop>& loop) {
  if (!database.is_remote()) {
    return std::make_shared<Database>(std::move(database));
  }
  const auto destroy = [loop](Database* unused) {
    std::shared_ptr<Database> owned(unused);
    if (internal::DatabaseHandle::Of(*owned).remote()->CheckOpen()) {
      std::function<Result<void>()> close = [owned = std::move(owned)] { return owned->Close(); };
      loop->Start(Offload(JobKind::kOther, std::move(close)), [](const Result<void>&) {});
    }
  };
  return {std::make_unique<Database>(std::move(database)).release(), destroy};
}

// Returns a function that tells what remains of a timeout, so that the time in a queue counts.
auto StartTimeout(const Napi::Value& milliseconds) {
  using std::chrono::duration_cast;
  using Duration = std::chrono::milliseconds;
  return [timeout = Duration(milliseconds.ToNumber().Int64Value()),
          start = MonotonicClock().Now()] {
    return std::max(Duration(0), timeout - duration_cast<Duration>(MonotonicClock().Now() - start));
  };
}

class HeldDatabase final : public Napi::ObjectWrap<HeldDatabase> {
 public:
  static Napi::Function Define(Napi::Env env) {
    using Self = HeldDatabase;
    return DefineClass(env, "Database",
                       {InstanceMethod<&Self::Open>("open"),
                        InstanceMethod<&Self::Close>("close"),
                        InstanceMethod<&Self::CountAnswers>("answers"),
                        InstanceMethod<&Self::CancelReads>("cancelReads"),
                        InstanceMethod<&Self::CancelOpen>("cancelOpen"),
                        InstanceMethod<&Self::OpenKeyspace>("openKeyspace"),
                        InstanceMethod<&Self::ListKeyspaces>("keyspaces"),
                        InstanceMethod<&Self::DropKeyspace>("dropKeyspace"),
                        InstanceMethod<&Self::Begin>("begin"),
                        InstanceMethod<&Self::Settle>("settle"),
                        InstanceMethod<&Self::IsRemote>("isRemote"),
                        InstanceMethod<&Self::HoldWrites>("holdWrites"),
                        InstanceMethod<&Self::ResumeWrites>("resumeWrites"),
                        InstanceMethod<&Self::Checkpoint>("checkpoint"),
                        InstanceMethod<&Self::Backup>("backup"),
                        InstanceMethod<&Self::Verify>("verify"),
                        InstanceMethod<&Self::Describe>("describe"),
                        InstanceMethod<&Self::SetScrub>("setScrub"),
                        InstanceMethod<&Self::CatchUp>("catchUp"),
                        InstanceMethod<&Self::GetReaderStatus>("readerStatus"),
                        InstanceMethod<&Self::GetMirrorStatus>("mirrorStatus"),
                        InstanceMethod<&Self::WarnOfMirror>("warnOfMirror"),
                        InstanceMethod<&Self::SyncArchive>("syncArchive"),
                        InstanceMethod<&Self::GetArchiveStatus>("archiveStatus"),
                        InstanceMethod<&Self::GetScrubStatus>("scrubStatus")});
  }
  explicit HeldDatabase(const Info& info) : Napi::ObjectWrap<HeldDatabase>(info) {}

 private:
  const std::shared_ptr<Database>& database() const {
    return CheckOpen(Env(), &database_, "LEVEL_DATABASE_NOT_OPEN");
  }

  // For the reports that the library leaves empty on a cluster.
  const Database& local_database(const std::string& feature) const {
    if (database()->is_remote()) {
      throw ErrorOf(
          Env(),
          {ErrorCode::kUnsupported,
           feature +
               " is not supported on a cluster: run 'firn status', or read the members' metrics"});
    }
    return *database();
  }

  Napi::Value IsRemote(const Info& /*info*/) {
    return Napi::Boolean::New(Env(), queues_->is_remote);
  }

  // Resolves to the handle of the database's own keys.
  Napi::Value Open(const Info& info) {  // location, options
    const auto self = std::make_shared<Napi::Reference<Napi::Value>>(Napi::Persistent(info.This()));
    const auto warnings = std::make_shared<MirrorWarnings>();
    return opening_->AddWithValue(
        Env(),
        [open = OpenerOf(BytesOf(info[0]), info[1].As<Napi::Object>(),
                         *warnings)]() -> Result<Opened> {
          Result<Opened> opened = open();
          if (!opened && opened.error().code == ErrorCode::kNotFound) {
            return Error{ErrorCode::kNotFound,
                         "the database does not exist: " + opened.error().context};
          }
          return opened;
        },
        [this, self, warnings](Napi::Env env, Opened& opened) {
          database_ = Share(std::move(opened.database), Classes::Of(env).dispatcher->loop());
          cluster_ = internal::DatabaseHandle::Of(*database_).remote();
          queues_ = std::make_shared<Queues>(
              Queues{.is_remote = database_->is_remote(),
                     .syncs_by_default = SyncsByDefault(*database_),
                     .mirror_warnings = database_->GetMirrorStatus() ? warnings : nullptr});
          reader_ = std::move(opened.reader);
          return HeldKeyspace::New(env, database_, queues_);
        });
  }

  // Closes after all pending operations. The JavaScript side issues no new ones.
  Napi::Value Close(const Info& /*info*/) {
    reader_ = nullptr;
    auto close = [database = std::exchange(database_, {})]() mutable {
      // Drops the reference here, off the JavaScript thread.
      return database ? std::exchange(database, {})->Close() : Result<void>();
    };
    const Queues& all = *queues_;
    all.watches->CancelForClose();
    return all.writes->Add(
        Env(), {.run = std::move(close), .is_slow = true},
        {all.reads.get(), all.gets.get(), all.opens.get(), all.steps.get(), all.backups.get(),
         all.compactions.get(), all.waits.get(), all.watches.get()});
  }

  // Returns a number that grows whenever a cluster has served a read, or a part of a large one.
  Napi::Value CountAnswers(const Info& /*info*/) {
    std::uint64_t count = 0;
    if (const std::shared_ptr<remote::RemoteDatabase> cluster = cluster_.lock()) {
      count = cluster->connection().CountTransferSteps();
    }
    for (const WorkQueue* const queue : queues_->all_reads()) {
      count += queue->successes();
    }
    return NumberOf(Env(), count);
  }

  void CancelReads(const Info& /*info*/) {
    for (WorkQueue* const queue : queues_->all_reads()) {
      queue->CancelForClose();
    }
  }

  void CancelOpen(const Info& /*info*/) { opening_->CancelForClose(); }

  // Runs on the read queue, so that a transaction that holds writes back can open a keyspace.
  Napi::Value OpenKeyspace(const Info& info) {  // name, options
    Work work = WorkWithValue(
        [database = database(),
         open = KeyspaceOpenerOf(BytesOf(info[0]), info[1].As<Napi::Object>())] {
          return open(*database);
        },
        [queues = queues_](Napi::Env env, Database& keyspace) {
          return HeldKeyspace::New(env, std::make_shared<Database>(std::move(keyspace)), queues);
        });
    work.is_slow = true;  // A new keyspace takes a sync, which no get must wait for.
    return queues_->reads->Add(Env(), std::move(work));
  }

  Napi::Value ListKeyspaces(const Info& /*info*/) {
    return queues_->reads->AddWithValue(
        Env(), [database = database()] { return database->Keyspaces(); },
        [](Napi::Env env, const std::vector<std::string>& names) {
          return ArrayOf(env, names, ValueConverter(false));
        });
  }

  Napi::Value DropKeyspace(const Info& info) {  // name
    auto drop = [database = database(), name = BytesOf(info[0])] {
      return database->DropKeyspace(name);
    };
    return queues_->AddWrite(Env(), {.run = std::move(drop)});
  }

  Napi::Value Begin(const Info& info) {
    WarnOfMirror(info);
    return HeldTransaction::New(info, database(), queues_);
  }

  // Runs on the read queue, so that it does not wait behind writes that a hold delays.
  Napi::Value Settle(const Info& info) {  // write ID
    return queues_->reads->AddWithValue(
        Env(), [database = database(), id = BytesOf(info[0])] { return database->Settle(id); },
        [](Napi::Env env, WriteOutcome outcome) {
          return Napi::String::New(env, std::string(Name(outcome)));
        });
  }

  // Resolves after the pending writes. Later ones wait for ResumeWrites.
  Napi::Value HoldWrites(const Info& /*info*/) { return queues_->writes->Pause(Env()); }
  void ResumeWrites(const Info& /*info*/) { queues_->writes->Resume(); }

  Napi::Value Checkpoint(const Info& info) {  // directory, whether strict
    return queues_->backups->AddWithValue(
        Env(),
        [database = database(), directory = BytesOf(info[0]),
         is_strict = info[1].ToBoolean().Value()]() -> Result<LocalCopy> {
          FIRN_TRY(CheckStrictCopy(*database, is_strict, "the checkpoint"));
          return LocalCopy::Checkpoint(*database, directory);
        },
        DescribeCopy);
  }

  Napi::Value Backup(const Info& info) {  // folder, whether strict
    return queues_->backups->AddWithValue(
        Env(),
        [database = database(), folder = BytesOf(info[0]),
         is_strict = info[1].ToBoolean().Value()]() -> Result<LocalCopy> {
          FIRN_TRY(CheckStrictCopy(*database, is_strict, "the backup"));
          return LocalCopy::Backup(*database, folder);
        },
        DescribeCopy);
  }

  Napi::Value Verify(const Info& /*info*/) {
    return queues_->backups->AddWithValue(
        Env(), [database = database()] { return database->Verify(); }, NumberOf);
  }

  Napi::Value Describe(const Info& info) {
    return Napi::String::New(info.Env(),
                             firn::Describe(local_database("getProperty()").GetStatistics()));
  }

  void SetScrub(const Info& info) {  // bytes per second, pause in milliseconds
    ScrubOptions options;
    ReadCount(info[0], options.bytes_per_second);
    options.pause = DurationOf(info[1]).value_or(options.pause);
    if (const Result<void> set = database()->SetScrub(options); !set) {
      throw ErrorOf(info.Env(), set.error());
    }
  }

  Napi::Value GetScrubStatus(const Info& info) {
    const ScrubStatus status = local_database("scrubStatus()").GetScrubStatus();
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

  // A teardown would close the directory anyway. Doing so first ends the wait.
  Napi::Value AddWait(std::function<Result<void>()> wait) {
    Work work{.run = std::move(wait)};
    if (!queues_->is_remote) {
      work.interrupt = [database = database()] {
        // Otherwise Close may finish the compactions of earlier runs.
        static_cast<void>(database->SetOptions({.auto_compaction = false}));
        static_cast<void>(database->Close());
      };
    }
    return queues_->waits->Add(Env(), std::move(work));
  }

  Napi::Value CatchUp(const Info& info) {  // timeout in milliseconds
    return AddWait([following = reader(), remaining = StartTimeout(info[0])] {
      return following->CatchUp(remaining());
    });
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

  Napi::Value GetMirrorStatus(const Info& info) {
    const std::optional<MirrorStatus> status = database()->GetMirrorStatus();
    if (!status) {
      return info.Env().Undefined();
    }
    const Napi::Object report = Napi::Object::New(info.Env());
    report.Set("state", std::string(Name(status->state)));
    report.Set("sequence", static_cast<double>(status->sequence));
    report.Set("lag", std::chrono::duration<double, std::milli>(status->lag).count());
    report.Set("memoryBytes", static_cast<double>(status->memory_bytes));
    report.Set("localReads", static_cast<double>(status->local_reads));
    report.Set("remoteReads", static_cast<double>(status->remote_reads));
    report.Set("copies", static_cast<double>(status->copies));
    if (status->error) {
      report.Set("error", ErrorOf(info.Env(), *status->error).Value());
    }
    return report;
  }

  void WarnOfMirror(const Info& info) { queues_->WarnOfMirror(info.Env()); }

  Napi::Value SyncArchive(const Info& info) {  // timeout in milliseconds
    return AddWait([database = database(), remaining = StartTimeout(info[0])] {
      return database->SyncArchive(remaining());
    });
  }

  Napi::Value GetArchiveStatus(const Info& info) {
    const Result<ArchiveStatus> status = database()->GetArchiveStatus();
    if (!status) {
      throw ErrorOf(info.Env(), status.error());
    }
    return ReportOf(info.Env(), *status);
  }

  std::shared_ptr<Database> database_;             // Null unless open.
  std::shared_ptr<Reader> reader_;                 // Null unless open as a reader.
  std::weak_ptr<remote::RemoteDatabase> cluster_;  // Also while it closes.
  const std::shared_ptr<WorkQueue> opening_ = WorkQueue::New({});
  std::shared_ptr<const Queues> queues_ = std::make_shared<Queues>();  // Each open has its own.
};

}  // namespace

void DefineDatabase(Napi::Env env, Napi::Object& exports) {
  exports.Set("Database", HeldDatabase::Define(env));
}

}  // namespace firn::node
