// SPDX-License-Identifier: Apache-2.0
//
// A program that is compiled with the headers of release 0.4.0 and runs with the current library.
// It uses what that release added: OpenOptions, reads of keys, and operands that expire.
#include <firn/database.h>
#include <firn/open_options.h>

#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <string_view>
#include <utility>
#include <vector>

namespace {

using namespace std::chrono_literals;

void Expect(bool holds, int line = __builtin_LINE()) {
  if (!holds) {
    std::fprintf(stderr, "line %d failed\n", line);
    std::exit(1);
  }
}

void Writes(firn::Database& database) {
  firn::WriteBatch batch;
  batch.AppendWithExpiry("a", "1", 24h);
  database.Write(batch).value();
  const auto body = [](firn::Transaction& transaction) -> firn::Result<void> {
    transaction.SetWriteOptions({.expire_after = 24h}).Put("b", "2");
    Expect(transaction.Contains("a").value() && transaction.Count().value() == 2);
    return {};
  };
  database.Transact(body).value();
}

void Reads(const firn::Database& database) {
  Expect(database.Get("a").value() == "1");
  Expect(database.Contains("b").value() && database.Count().value() == 2);
  const std::vector<std::string_view> keys{"a", "absent"};
  Expect(database.MultiContains(keys).value() == std::vector<bool>{true, false});
  firn::Iterator iterator = database.NewIterator();
  iterator.SkipValues();
  iterator.SeekToFirst();
  Expect(iterator.valid() && iterator.key() == "a" && iterator.value().empty());
}

// The program moves and destroys a Reader with its own inline code.
void Follows(firn::Reader opened) {
  firn::Reader reader;
  reader = std::move(opened);
  reader.CatchUp().value();
  Reads(reader.database());
}

}  // namespace

int main(int, char** arguments) {
  std::filesystem::create_directory(arguments[1]);
  std::filesystem::current_path(arguments[1]);
  const auto store = firn::OpenDirectoryStore("objects").value();
  firn::OpenOptions options;
  options.Set("compression", "zstd").Set("level_ratio", 7).SetArchiveStore(store);
  Expect(options.options().compression == firn::Compression::kZstd);
  Expect(options.options().level_ratio == 7);

  firn::Database database = options.Open("db").value();
  Writes(database);
  Reads(database);
  database.SyncArchive().value();
  Follows(options.OpenReader("db").value());
  database.Close().value();
  options.RestoreArchive(store, "restored").value();
  Reads(firn::OpenOptions().Open("restored").value());

  const auto rejected = options.Set("unknown", true).Open("rejected");
  Expect(!rejected && rejected.error().code == firn::ErrorCode::kInvalidArgument);
  std::puts("user:1=Alice");  // tests/install expects this of every program.
}
