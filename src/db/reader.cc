// SPDX-License-Identifier: Apache-2.0
//
// Implements firn::Reader, and opens its engine.
#include "firn/reader.h"

#include <array>
#include <utility>

#include "base/check.h"
#include "db/database_handle.h"
#include "db/directory/location.h"
#include "db/follow/directory_source.h"
#include "db/follow/follower.h"
#include "db/open.h"
#include "db/open_reader.h"
#include "db/open_remote.h"
#include "db/option_table.h"
#include "db/option_values.h"
#include "db/reader_engine.h"
#include "env/posix_file_system.h"
#include "env/thread_scheduler.h"
#include "firn/open_options.h"

namespace firn {

// Has the members of firn::Reader.
class ReaderHandle {
 public:
  virtual ~ReaderHandle() = default;
  virtual Result<void> CatchUp(std::chrono::milliseconds timeout) = 0;
  virtual ReaderStatus GetStatus() const = 0;
};

namespace {

Result<void> CheckReaderOptions(const Options& options, const ReaderOptions& reader_options) {
  const auto invalid = [](const std::string& what) {
    return Error{ErrorCode::kInvalidArgument, "option " + what};
  };
  if (options.in_memory) {
    return invalid("in_memory does not apply to a reader, which follows a database's files");
  }
  if (options.error_if_exists) {
    return invalid("error_if_exists does not apply to a reader, which needs an existing database");
  }
  if (options.resources != nullptr) {
    return invalid("resources does not apply to a reader: set memory_budget_bytes instead");
  }
  const std::chrono::milliseconds interval = reader_options.poll_interval;
  if (interval.count() < 0 || interval > std::chrono::hours(1)) {
    return invalid("poll_interval is " + std::to_string(interval.count()) +
                   " ms: it must be from 0 to an hour");
  }
  return CheckOptions(options);
}

class EngineReader final : public ReaderHandle {
 public:
  explicit EngineReader(std::shared_ptr<Engine> engine) : engine_(std::move(engine)) {}

  Result<void> CatchUp(std::chrono::milliseconds timeout) override {
    FIRN_TRY(engine_->CheckOpen());
    return follower().CatchUp(timeout);
  }
  ReaderStatus GetStatus() const override {
    const Result<void> open = engine_->CheckOpen();
    return open ? follower().GetStatus() : ReaderStatus{.error = open.error()};
  }

 private:
  Follower& follower() const { return static_cast<ReaderEngine&>(*engine_).follower(); }

  const std::shared_ptr<Engine> engine_;
};

// A cluster's reads are always current.
class RemoteReader final : public ReaderHandle {
 public:
  explicit RemoteReader(std::shared_ptr<remote::RemoteDatabase> remote)
      : remote_(std::move(remote)) {}

  Result<void> CatchUp(std::chrono::milliseconds /*timeout*/) override {
    remote_->CatchUp();
    return remote_->CheckOpen();
  }
  ReaderStatus GetStatus() const override {
    if (remote::MirrorKeeper* const keeper = remote_->mirror_keeper()) {
      if (const MirrorStatus mirror = keeper->GetStatus();
          mirror.state == MirrorStatus::State::kCurrent) {
        return {.sequence = mirror.sequence, .lag = mirror.lag};
      }
    }
    const Result<remote::ReadResponse> read = remote_->Read({}).Wait();
    return read ? ReaderStatus{.sequence = read->point.revision}
                : ReaderStatus{.error = read.error()};
  }

 private:
  const std::shared_ptr<remote::RemoteDatabase> remote_;
};

Result<Reader> OpenRemoteReader(const std::string& url, OptionValues values) {
  values.options.read_only = true;
  values.open_archived = nullptr;
  FIRN_TRY_ASSIGN(Database database, OpenRemote(url, values));
  auto handle = std::make_shared<RemoteReader>(internal::DatabaseHandle::Of(database).remote());
  return Reader(std::move(handle), std::move(database));
}

Error ClosedReader() { return internal::ClosedHandle().engine().CheckOpen().error(); }

}  // namespace

Result<std::shared_ptr<Engine>> OpenReader(Followed followed, std::shared_ptr<Scheduler> scheduler,
                                           Options options, const ReaderOptions& reader_options) {
  FIRN_TRY(CheckReaderOptions(options, reader_options));
  FIRN_TRY(CheckOptions(options, followed.extended));
  options.read_only = true;
  FIRN_TRY(scheduler->Start(std::array{kPrepareLane, Follower::kLane}));
  const std::shared_ptr<FileSystem> files = followed.source->table_files();
  EngineState::Start state = EmptyEngineState({.files = files,
                                               .scheduler = std::move(scheduler),
                                               .copies = files,
                                               .merge_operators = reader_options.merge_operators,
                                               .extended = followed.extended,
                                               .tier = followed.tier,
                                               .recorded_options = followed.recorded_options},
                                              followed.directory, options);
  auto engine =
      ShareEngine(std::make_unique<ReaderEngine>(std::move(state), std::move(followed.source)));
  FIRN_TRY(engine->Start(reader_options.poll_interval));
  return std::shared_ptr<Engine>(std::move(engine));
}

Result<Reader> OpenOptions::OpenReader(const std::string& directory) const {
  FIRN_TRY(values_->status);
  const ReaderOptions reader_options{
      values_->extended.poll_interval.value_or(ReaderOptions().poll_interval),
      values_->merge_operators};
  const Options& options = values_->options;
  FIRN_TRY(CheckReaderOptions(options, reader_options));
  if (IsClusterUrl(directory)) {
    return OpenRemoteReader(directory, *values_);
  }
  FIRN_TRY(CheckDatabaseLocation(directory, /*may_create=*/false));
  const std::string path = PosixFileSystem()->CanonicalPath(directory);
  FIRN_TRY_ASSIGN(
      std::shared_ptr<Engine> engine,
      firn::OpenReader({MakeDirectorySource(PosixFileSystem(), path), path, values_->extended},
                       MakeThreadScheduler(options.background_threads), options, reader_options));
  return Reader(std::move(engine));
}

Reader::Reader(std::shared_ptr<Engine> engine)
    : handle_(std::make_shared<EngineReader>(engine)),
      database_(std::make_unique<internal::DatabaseHandle>(std::move(engine))) {}

Reader::Reader(std::shared_ptr<ReaderHandle> handle, Database database)
    : handle_(std::move(handle)), database_(std::move(database)) {}

Result<void> Reader::CatchUp(std::chrono::milliseconds timeout) {
  return handle_ != nullptr ? handle_->CatchUp(timeout) : ClosedReader();
}

ReaderStatus Reader::GetStatus() const {
  return handle_ != nullptr ? handle_->GetStatus() : ReaderStatus{.error = ClosedReader()};
}

}  // namespace firn
