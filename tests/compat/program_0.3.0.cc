// SPDX-License-Identifier: Apache-2.0
//
// A program that is compiled with the headers of release 0.3.0 and runs with the current library.
// It uses what that release added, and brings an object store whose errors cross into the library.
#include <firn/archive.h>
#include <firn/archive_reader.h>
#include <firn/database.h>
#include <firn/object_store.h>
#include <firn/reader.h>
#include <firn/resources.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <memory>
#include <string>

namespace {

using namespace std::chrono_literals;
using firn::ErrorCode;
using firn::Result;

void Expect(bool holds, int line = __builtin_LINE()) {
  if (!holds) {
    std::fprintf(stderr, "line %d failed\n", line);
    std::exit(1);
  }
}

template <typename T>
bool Fails(const Result<T>& result, ErrorCode wanted, const std::string& reason) {
  if (result) {
    return false;
  }
  const auto& [code, context] = result.error();
  return code == wanted && context.find(reason) != std::string::npos;
}

template <typename T>
bool IsRejected(const Result<T>& result, const std::string& reason) {
  return Fails(result, ErrorCode::kInvalidArgument, reason);
}

std::string Join(std::string_view, std::optional<std::string_view> value,
                 std::string_view operand) {
  return std::string(value.value_or("")).append(operand);
}

// Builds every error itself, with garbage in its padding.
class OwnStore final : public firn::ObjectStore {
 public:
  Result<void> Put(std::string_view name, const firn::ObjectContent& content,
                   Overwrite overwrite) override {
    return Call([&] { return objects_->Put(name, content, overwrite); });
  }
  Result<std::string> Get(std::string_view name, std::uint64_t offset,
                          std::uint64_t length) override {
    return Call([&] { return objects_->Get(name, offset, length); });
  }
  Result<std::vector<firn::ObjectInfo>> List(std::string_view prefix, std::string_view after,
                                             std::size_t limit) override {
    return Call([&] { return objects_->List(prefix, after, limit); });
  }
  Result<void> Delete(std::string_view name) override {
    return Call([&] { return objects_->Delete(name); });
  }
  std::string Url() const override { return "own://store"; }

  void set_down(bool is_down) { is_down_ = is_down; }

 private:
  template <typename Work>
  auto Call(const Work& work) -> decltype(work()) {
    decltype(work()) result = is_down_ ? firn::Error{ErrorCode::kIo, "unplugged"} : work();
    if (!result) {
      auto& error = const_cast<firn::Error&>(result.error());
      error = {error.code, "own: " + error.context};
      auto* const bytes = reinterpret_cast<char*>(&error);
      std::fill(bytes + sizeof(error.code), reinterpret_cast<char*>(&error.context), '\xFF');
    }
    return result;
  }

  const std::shared_ptr<firn::ObjectStore> objects_ = firn::OpenDirectoryStore("objects").value();
  std::atomic<bool> is_down_ = false;
};

void PassesOptions(const std::shared_ptr<OwnStore>& store) {
  const auto archived = [](const firn::ArchiveOptions& archive) {
    return firn::Database::Open("rejected", {}, {}, archive);
  };
  Expect(IsRejected(firn::Database::Open("rejected", {.background_threads = 1025}), "is 1025,"));
  Expect(IsRejected(
      firn::Database::Open("rejected", {.resources = firn::Resources::Make(1 << 26, 1026)}, {}),
      "is 1026,"));
  Expect(IsRejected(archived({}), "store is not set"));
  Expect(IsRejected(archived({.store = store, .retention = -1s}), "retention"));
  Expect(IsRejected(archived({.store = store, .interval = 1ms}), "interval"));
  Expect(IsRejected(archived({.store = store, .local_bytes_max = 1}), "local_bytes_max"));
  Expect(IsRejected(archived({.store = store, .close_timeout = 25h}), "close_timeout"));
  Expect(IsRejected(firn::Reader::Open("rejected", {}, {.poll_interval = 2h}), "is 7200000 ms"));
  Expect(IsRejected(firn::OpenArchiveReader(store, {}, {.poll_interval = 2h}), "is 7200000 ms"));
  Expect(IsRejected(firn::OpenArchiveReader(store, {}, {.cache_bytes = 1}), "cache_bytes"));
}

// The program moves and destroys a Reader with its own inline code.
void Follows(firn::Database& writer, firn::Reader opened) {
  firn::Reader reader;
  Expect(Fails(reader.CatchUp(), ErrorCode::kClosed, ""));
  reader = std::move(opened);
  Expect(writer.Merge("key", "+") && writer.SyncArchive() && reader.CatchUp());
  Expect(reader.database().Get("key").value() == writer.Get("key").value());
  const auto [sequence, lag, error] = reader.GetStatus();
  Expect(sequence == writer.TakeSnapshot().sequence() && !error);
  Expect(Fails(reader.database().Put("key", ""), ErrorCode::kReadOnly, ""));
}

void SurvivesAnOutage(firn::Database& database, const std::shared_ptr<OwnStore>& store) {
  store->set_down(true);
  Expect(Fails(firn::ListArchive(store), ErrorCode::kUnavailable, "own: unplugged"));
  database.Put("during", "outage").value();
  while (!database.GetArchiveStatus()->error) {
    Expect(Fails(database.SyncArchive(10ms), ErrorCode::kUnavailable, ""));
  }
  store->set_down(false);
  database.SyncArchive().value();
  const firn::ArchiveStatus status = database.GetArchiveStatus().value();
  Expect(status.archived_sequence == database.TakeSnapshot().sequence());
  Expect(!status.is_stopped && status.bytes_uploaded > 0);
}

void Archives(const std::shared_ptr<OwnStore>& store) {
  const firn::MergeOperators operators{{"", {Join}}};
  firn::Database database = firn::Database::Open("db", {}, operators, {.store = store}).value();
  Expect(database.Put("large", std::string(1 << 16, 'x')) && database.Flush());
  Expect(database.BlobFiles().size() == 1);
  Expect(database.SetScrub() && !database.GetScrubStatus().damage);
  Expect(database.Put("key", "a") && database.Merge("key", "b") && database.SyncArchive());
  const firn::Moment moment{.sequence = database.TakeSnapshot().sequence()};

  Follows(database, firn::Reader::Open("db", {}, {.merge_operators = operators}).value());
  Follows(database, firn::OpenArchiveReader(
                        store, {}, {.merge_operators = operators, .cache_directory = "cache"})
                        .value());
  Expect(std::filesystem::exists("cache"));
  SurvivesAnOutage(database, store);
  database.Close().value();

  Expect(firn::ListArchive(store)->back().last.sequence > moment.sequence);
  Expect(firn::VerifyArchive(store)->damage.empty());
  Expect(firn::OpenArchiveAt(store, moment, "past", {}, operators)->Get("key").value() == "ab");
  Expect(firn::RestoreArchive(store, "restored", moment)->sequence == moment.sequence);
  Expect(firn::Database::Open("restored", {}, operators)->Get("key").value() == "ab");
  Expect(firn::Database::Open("db", {})->Get("during").value() == "outage");
}

}  // namespace

int main(int, char** arguments) {
  std::filesystem::create_directory(arguments[1]);
  std::filesystem::current_path(arguments[1]);
  const auto store = std::make_shared<OwnStore>();
  Archives(store);
  PassesOptions(store);
  std::puts("user:1=Alice");  // tests/install expects this of every program.
}
