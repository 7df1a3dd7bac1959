// SPDX-License-Identifier: Apache-2.0
#include "database.h"

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "archive.h"
#include "firn/database.h"
#include "keyspace.h"
#include "open.h"
#include "transaction.h"
#include "values.h"
#include "work_queue.h"

namespace firn::node {
namespace {

using Info = Napi::CallbackInfo;

class HeldDatabase final : public Napi::ObjectWrap<HeldDatabase> {
 public:
  static Napi::Function Define(Napi::Env env) {
    using Self = HeldDatabase;
    return DefineClass(
        env, "Database",
        {InstanceMethod<&Self::Open>("open"), InstanceMethod<&Self::Close>("close"),
         InstanceMethod<&Self::OpenKeyspace>("openKeyspace"),
         InstanceMethod<&Self::ListKeyspaces>("keyspaces"),
         InstanceMethod<&Self::DropKeyspace>("dropKeyspace"), InstanceMethod<&Self::Begin>("begin"),
         InstanceMethod<&Self::HoldWrites>("holdWrites"),
         InstanceMethod<&Self::ResumeWrites>("resumeWrites"),
         InstanceMethod<&Self::Checkpoint>("checkpoint"), InstanceMethod<&Self::Backup>("backup"),
         InstanceMethod<&Self::Verify>("verify"), InstanceMethod<&Self::Describe>("describe"),
         InstanceMethod<&Self::SetScrub>("setScrub"), InstanceMethod<&Self::CatchUp>("catchUp"),
         InstanceMethod<&Self::GetReaderStatus>("readerStatus"),
         InstanceMethod<&Self::SyncArchive>("syncArchive"),
         InstanceMethod<&Self::GetArchiveStatus>("archiveStatus"),
         InstanceMethod<&Self::GetScrubStatus>("scrubStatus")});
  }
  explicit HeldDatabase(const Info& info) : Napi::ObjectWrap<HeldDatabase>(info) {}

 private:
  const std::shared_ptr<Database>& database() const {
    return CheckOpen(Env(), &database_, "LEVEL_DATABASE_NOT_OPEN");
  }

  // Resolves to the handle of the database's own keys.
  Napi::Value Open(const Info& info) {  // location, options
    const auto self = std::make_shared<Napi::Reference<Napi::Value>>(Napi::Persistent(info.This()));
    return queues_.writes->AddWithValue(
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
          return HeldKeyspace::New(env, database_, queues_);
        });
  }

  // Closes after all pending operations. The JavaScript side issues no new ones.
  Napi::Value Close(const Info& info) {
    const Napi::Env env = info.Env();
    const auto deferred = Napi::Promise::Deferred::New(env);
    const auto self = std::make_shared<Napi::Reference<Napi::Value>>(Napi::Persistent(info.This()));
    const auto close = [this, env, deferred, self] {
      reader_ = nullptr;
      auto close_engine = [database = std::exchange(database_, {})]() mutable {
        // Drops the reference here, off the JavaScript thread.
        return database ? std::exchange(database, {})->Close() : Result<void>();
      };
      deferred.Resolve(queues_.writes->Add(env, std::move(close_engine)));
    };
    maintenance_->WhenIdle([reads = queues_.reads, close] { reads->WhenIdle(close); });
    return deferred.Promise();
  }

  // Runs on the read queue, so that a transaction that holds writes back can open a keyspace.
  Napi::Value OpenKeyspace(const Info& info) {  // name, options
    return queues_.reads->AddWithValue(
        Env(),
        [database = database(),
         open = KeyspaceOpenerOf(BytesOf(info[0]), info[1].As<Napi::Object>())] {
          return open(*database);
        },
        [queues = queues_](Napi::Env env, Database& keyspace) {
          return HeldKeyspace::New(env, std::make_shared<Database>(std::move(keyspace)), queues);
        });
  }

  Napi::Value ListKeyspaces(const Info& /*info*/) {
    return queues_.reads->AddWithValue(
        Env(), [database = database()] { return database->Keyspaces(); },
        [](Napi::Env env, const std::vector<std::string>& names) {
          return ArrayOf(env, names, ValueConverter(false));
        });
  }

  Napi::Value DropKeyspace(const Info& info) {  // name
    return queues_.writes->Add(Env(), [database = database(), name = BytesOf(info[0])] {
      return database->DropKeyspace(name);
    });
  }

  Napi::Value Begin(const Info& info) {  // whether the caller holds writes back
    return HeldTransaction::New(Env(), *database(), info[0].ToBoolean() ? nullptr : queues_.writes);
  }

  // Resolves after the pending writes. Later ones wait for ResumeWrites.
  Napi::Value HoldWrites(const Info& /*info*/) { return queues_.writes->Pause(Env()); }
  void ResumeWrites(const Info& /*info*/) { queues_.writes->Resume(Env()); }

  Napi::Value Checkpoint(const Info& info) {  // directory
    return maintenance_->Add(Env(), [database = database(), directory = BytesOf(info[0])] {
      return database->Checkpoint(directory);
    });
  }

  Napi::Value Backup(const Info& info) {  // folder
    return maintenance_->AddWithValue(
        Env(),
        [database = database(), folder = BytesOf(info[0])] { return database->Backup(folder); },
        [](Napi::Env env, const BackupInfo& backup) {
          return Napi::String::New(env, backup.directory);
        });
  }

  Napi::Value Verify(const Info& /*info*/) {
    return maintenance_->AddWithValue(
        Env(), [database = database()] { return database->Verify(); },
        [](Napi::Env env, std::uint64_t bytes) {
          return Napi::Number::New(env, static_cast<double>(bytes));
        });
  }

  Napi::Value Describe(const Info& info) {
    return Napi::String::New(info.Env(), firn::Describe(database()->GetStatistics()));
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
    return queues_.reads->Add(
        Env(), [following = reader(), timeout] { return following->CatchUp(timeout); });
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
    return queues_.reads->Add(
        Env(), [database = database(), timeout] { return database->SyncArchive(timeout); });
  }

  Napi::Value GetArchiveStatus(const Info& info) {
    const Result<ArchiveStatus> status = database()->GetArchiveStatus();
    if (!status) {
      throw ErrorOf(info.Env(), status.error());
    }
    return ReportOf(info.Env(), *status);
  }

  std::shared_ptr<Database> database_;  // Null unless open.
  std::shared_ptr<Reader> reader_;      // Null unless open as a reader.
  const Queues queues_{};
  // Backups and the like take minutes, so they share one thread of the pool and delay no read.
  const std::shared_ptr<WorkQueue> maintenance_ = std::make_shared<WorkQueue>(1);
};

}  // namespace

void DefineDatabase(Napi::Env env, Napi::Object& exports) {
  exports.Set("Database", HeldDatabase::Define(env));
}

}  // namespace firn::node
