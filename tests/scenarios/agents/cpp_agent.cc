// SPDX-License-Identifier: Apache-2.0
//
// The scenarios' agent for C++. ../agent.py defines the protocol, and ../mirror_agent.py the
// requests that only this agent has.
#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <exception>
#include <future>
#include <iostream>
#include <memory>
#include <optional>
#include <sstream>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include <sys/wait.h>
#include <unistd.h>

#include "firn/database.h"
#include "firn/encryption.h"
#include "firn/object_store.h"
#include "firn/reader.h"
#include "firn/resources.h"
#include "firn/tuple_key.h"

namespace firn {
namespace {

using Words = std::vector<std::optional<std::string>>;
using std::chrono::milliseconds;

struct Failure : std::exception {
  explicit Failure(Error cause) : error(std::move(cause)) {}
  Error error;
};

template <typename T>
T Check(Result<T>&& result) {
  if (!result) {
    throw Failure(result.error());
  }
  return std::move(result).value();
}

bool ReadRequest(Words& words) {
  for (auto& word : words) {
    if (word) {
      std::ranges::fill(*word, '?');
    }
  }
  words.clear();
  std::string line;
  std::getline(std::cin, line);
  std::istringstream stream(line);
  for (std::string word; stream >> word;) {
    words.push_back(word == "-" ? std::nullopt : std::optional(std::string()));
    for (std::size_t at = 1; at < word.size(); at += 2) {
      words.back()->push_back(static_cast<char>(std::stoi(word.substr(at, 2), nullptr, 16)));
    }
  }
  return !words.empty();
}

void Reply(const char* status, Words words) {
  constexpr std::string_view kDigits = "0123456789abcdef";
  words.emplace(words.begin(), status);
  std::string line;
  for (const auto& word : words) {
    line += word ? " x" : " -";
    for (const char character : word.value_or("")) {
      const auto byte = static_cast<unsigned char>(character);
      line += {kDigits[byte / 16], kDigits[byte % 16]};
    }
  }
  std::cout << line << '\n' << std::flush;
}

// Only the mirror's thread adds to them.
class MirrorWarnings {
 public:
  void Note(const Event& event) {
    if (event.kind == Event::Kind::kMirror) {
      texts_.at(count_) = event.text;
      ++count_;
    }
  }
  Words List() const { return {texts_.data(), texts_.data() + count_}; }

 private:
  std::array<std::string, 64> texts_;
  std::atomic<std::size_t> count_{0};
};

Words WordsOf(const MirrorStatus& status) {
  return {std::string(Name(status.state)),
          std::to_string(status.sequence),
          std::to_string(status.memory_bytes),
          std::to_string(status.local_reads),
          std::to_string(status.remote_reads),
          std::to_string(status.copies),
          status.error ? status.error->Describe() : ""};
}

// The child replies and serves the next requests. The parent replies once the child has exited.
Words Fork() {
  int status = 0;
  if (const pid_t child = ::fork(); child < 0 || (child > 0 && ::waitpid(child, &status, 0) < 0)) {
    throw std::runtime_error("cannot fork");
  }
  return {std::to_string(status)};
}

Options OptionsOf(const std::string& variant) {
  Options options{.read_only = variant == "read_only"};
  if (variant == "changes") {
    options.keep_changes_for = std::chrono::hours(1);
  } else if (variant == "resources") {
    options.resources = Resources::Make(64 << 20);
  } else if (variant == "callbacks") {
    options.callbacks.merge = [](auto, auto, auto operand) { return std::string(operand); };
    options.callbacks.filter = [](auto, auto, auto value) {
      using enum FilterVerdict::Action;
      return FilterVerdict{.action = value.empty() ? kDelete : kKeep};
    };
  }
  return options;
}

std::string TimeOrZero(std::optional<std::chrono::system_clock::time_point> time) {
  return std::to_string(time ? time->time_since_epoch() / milliseconds(1) : 0);
}

Words Scan(Iterator iterator, bool reverse) {
  Words rows;
  for (reverse ? iterator.SeekToLast() : iterator.SeekToFirst(); iterator.valid();
       reverse ? iterator.Prev() : iterator.Next()) {
    rows.emplace_back(iterator.key());
    rows.emplace_back(iterator.value());
    rows.emplace_back(TimeOrZero(iterator.expires()));
  }
  Check(iterator.status());
  return rows;
}

// Only a Database takes `options`.
Words Read(auto& source, const Words& words, const auto&... options) {
  if (words[0] == "get") {
    return {Check(source.Get(*words[3], options...))};
  }
  if (words[0] == "scan" || words[0] == "count_keys") {
    ScanOptions range{.lower = *words[3], .upper = words[4], .reverse = words[5] == "reverse"};
    ((range.snapshot = options.snapshot), ...);
    return words[0] == "scan" ? Scan(source.NewIterator(range), range.reverse)
                              : Words{std::to_string(Check(source.Count(range)))};
  }
  std::vector<std::string_view> keys;
  for (std::size_t at = 3; at < words.size(); ++at) {
    keys.emplace_back(*words[at]);
  }
  return Check(source.MultiGet(keys, options...));
}

auto Write(auto& writer, const Words& words, const auto&... options) {
  if (words[0] == "delete") {
    return writer.Delete(*words[3]);
  }
  if (words[0] == "delete_range") {
    return writer.DeleteRange(*words[3], words[4]);
  }
  if (words[0] == "add") {
    return writer.Add(*words[3], std::stoll(*words[4]), options...);
  }
  if (words[0] == "append") {
    return writer.Append(*words[3], *words[4], options...);
  }
  return writer.Put(*words[3], *words[4], options...);
}

void WriteExpiring(WriteBatch& batch, const Words& words, milliseconds lifetime) {
  if (words[0] == "add") {
    batch.AddWithExpiry(*words[3], std::stoll(*words[4]), lifetime);
  } else if (words[0] == "append") {
    batch.AppendWithExpiry(*words[3], *words[4], lifetime);
  } else {
    batch.PutWithExpiry(*words[3], *words[4], lifetime);
  }
}

// Hands a Failure to Transact as the body's result.
void Transact(const Database& database, const auto& body, const WriteOptions& options = {}) {
  const auto attempt = [&](Transaction& transaction) -> Result<void> {
    try {
      body(transaction);
      return {};
    } catch (const Failure& failure) {
      return failure.error;
    }
  };
  Check(database.Transact(attempt, options));
}

void CountToGoal(Database* database) {
  for (bool is_below = true; is_below;) {
    Transact(*database, [&](Transaction& transaction) {
      const int counter = std::stoi(*Check(transaction.Get("counter")));
      is_below = counter < std::stoi(*Check(transaction.Get("goal")));
      if (is_below) {
        transaction.Put("counter", std::to_string(counter + 1));
      }
    });
    if (is_below) {
      Check(database->Add("sum", 1));
    }
  }
}

class Agent {
 public:
  Words Execute(const Words& words) {
    const std::string& command = *words[0];
    if (command == "open") {
      Open(*words[1], *words[2]);
    } else if (command == "close") {
      Check(database_.is_open() ? database_.Close() : Result<void>());
      *this = {};
    } else if (command == "begin") {
      return Begin(*words[1]);
    } else if (command == "commit") {
      Check(words[1] == "batch" ? database_.Write(batch_) : transaction_->Commit());
    } else if (command == "transact") {
      Transact(database_, [this](Transaction& transaction) { ServeBody(transaction); },
               {.durability = Durability::kDisk});
    } else if (command == "count") {
      Count(std::stoul(*words[1]));
    } else if (command == "changes") {
      return Changes(std::stoull(*words[1]));
    } else if (command == "watch") {
      return Watch(std::stoull(*words[1]), *words[2], milliseconds(std::stoll(*words[3])));
    } else if (command == "mirror_status") {
      return WordsOf(database_.GetMirrorStatus().value());
    } else if (command == "mirror_warnings") {
      return warnings_->List();
    } else if (command == "fork") {
      return Fork();
    } else if (command == "settle") {
      return {std::string(Name(Check(database_.Settle(*words[1]))))};
    } else if (command == "keyspaces") {
      const std::vector<std::string> names = Check(database_.Keyspaces());
      return {names.begin(), names.end()};
    } else if (command == "tuple_key") {
      return {TupleKey(*words[1], std::stoll(*words[2]))};
    } else if (command != "describe" && !Maintain(words)) {  // A Database has no text.
      return Access(words, transaction_ ? &*transaction_ : nullptr);
    }
    return {};
  }

 private:
  void Open(const std::string& location, const std::string& variant) {
    Options options = OptionsOf(variant);
    options.callbacks.event = [warnings = warnings_](const Event& event) { warnings->Note(event); };
    if (variant == "reader") {
      reader_ = Check(Reader::Open(location, options));
      database_ = std::move(reader_.database());
    } else {
      database_ = Check(Database::Open(location, options));
    }
  }

  // Returns false for any other command.
  bool Maintain(const Words& words) {
    const std::string& command = *words[0];
    if (command == "drop_keyspace") {
      Check(database_.DropKeyspace(*words[1]));
    } else if (command == "catch_up") {
      Check(reader_.CatchUp());
    } else if (command == "exit") {
      *this = {};
      ::_exit(0);
    } else if (command == "checkpoint") {
      Check(database_.Checkpoint(*words[1]));
    } else if (command == "backup") {
      Check(database_.Backup(*words[1]));
    } else if (command == "compact") {
      Check(database_.CompactRange());
    } else if (command == "verify") {
      Check(database_.Verify());
    } else if (command == "merge") {
      Check(database_.Merge(*words[1], *words[2]));
    } else if (command == "rotate_key") {
      Check(RotateArchiveKey(Check(OpenDirectoryStore(*words[1])), *words[2], *words[3]));
    } else if (command == "bulk_load") {
      BulkLoad load = Check(database_.BeginBulkLoad());
      for (std::size_t at = 1; at < words.size(); at += 2) {
        Check(load.Put(*words[at], *words[at + 1]));
      }
      Check(load.Finish());
    } else {
      return false;
    }
    return true;
  }

  Words Begin(const std::string& target) {
    if (target == "batch") {
      batch_.Clear();
    } else if (target == "transaction") {
      transaction_ = database_.Begin();
    } else {
      snapshot_ = database_.TakeSnapshot();
      Check(snapshot_->status());
      return {std::to_string(snapshot_->sequence())};
    }
    return {};
  }

  Words Access(const Words& words, Transaction* transaction) {
    Database named = words[2]->empty() ? Database() : Check(database_.Keyspace(*words[2]));
    Database& keyspace = words[2]->empty() ? database_ : named;
    const std::string& target = *words[1];
    if (words[0] == "get" || words[0] == "multi_get" || words[0] == "scan" ||
        words[0] == "count_keys") {
      const ReadOptions options{.snapshot = target == "snapshot" ? &*snapshot_ : nullptr};
      return target == "transaction" ? Read(transaction->For(keyspace), words)
                                     : Read(keyspace, words, options);
    }
    WriteOptions options;
    if (words.size() > 5 && words[5]) {
      options.expire_after = milliseconds(std::stoll(*words[5]));
    }
    if (target == "database") {
      Check(Write(keyspace, words, options));
    } else if (target == "transaction") {
      Write(transaction->For(keyspace).SetWriteOptions(options), words);
    } else if (options.expire_after) {
      WriteExpiring(batch_.For(keyspace), words, *options.expire_after);
    } else {
      Write(batch_.For(keyspace), words);
    }
    return {};
  }

  void ServeBody(Transaction& transaction) {
    Reply("attempt", {});
    for (Words words; ReadRequest(words) && words[0] != "return";) {
      if (words[0] == "raise") {
        throw std::runtime_error("gave up");
      }
      Reply("ok", Access(words, &transaction));
    }
  }

  void Count(std::size_t count) {
    std::vector<std::future<void>> workers(count);
    for (auto& worker : workers) {
      worker = std::async(std::launch::async, CountToGoal, &database_);
    }
    for (auto& worker : workers) {
      worker.get();
    }
  }

  Words Changes(std::uint64_t sequence) const {
    constexpr std::array kKinds{"put", "delete", "delete_range", "merge", "add", "append"};
    ChangeStream stream = Check(database_.ChangesSince(sequence));
    Words words;
    while (const auto change = Check(stream.Next())) {
      const BatchEntry& entry = change->entry;
      words.emplace_back(std::to_string(change->sequence));
      words.emplace_back(kKinds.at(static_cast<std::size_t>(entry.kind)));
      words.emplace_back(entry.keyspace.value_or(""));
      words.emplace_back(entry.key);
      words.emplace_back(entry.kind == BatchEntry::Kind::kDeleteRange ? entry.upper : entry.value);
      words.emplace_back(change->ends_batch ? "1" : "0");
      words.emplace_back(TimeOrZero(entry.expires));
      words.emplace_back(TimeOrZero(stream.write_time()));
    }
    return words;
  }

  Words Watch(std::uint64_t sequence, const std::string& prefix, milliseconds wait) const {
    ChangeStream stream = Check(database_.ChangesSince(sequence, {.prefix = prefix, .wait = wait}));
    Words values;
    for (auto change = Check(stream.Next()); change && !change->entry.value.empty();
         change = Check(stream.Next())) {
      values.emplace_back(change->entry.value);
    }
    return values;
  }

  std::shared_ptr<MirrorWarnings> warnings_ = std::make_shared<MirrorWarnings>();
  Reader reader_;
  Database database_;
  WriteBatch batch_;
  std::optional<Transaction> transaction_;
  std::optional<Snapshot> snapshot_;
};

void Serve() {
  Agent agent;
  for (Words words; ReadRequest(words);) {
    try {
      Reply("ok", agent.Execute(words));
    } catch (const Failure& failure) {
      const std::string write_id = WriteIdOf(failure.error);
      Reply("error", {std::string(Name(failure.error.code)), failure.error.Describe(),
                      write_id.empty() ? std::nullopt : std::optional(write_id)});
    } catch (const std::runtime_error& error) {
      Reply("error", {"exception", error.what(), std::nullopt});
    }
  }
}

}  // namespace
}  // namespace firn

int main() try { firn::Serve(); } catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
