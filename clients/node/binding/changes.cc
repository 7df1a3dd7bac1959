// SPDX-License-Identifier: Apache-2.0
#include "changes.h"

#include <chrono>
#include <cstddef>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "classes.h"
#include "values.h"

namespace firn::node {
namespace {

const char* TypeOf(BatchEntry::Kind kind) {
  switch (kind) {
    case BatchEntry::Kind::kPut: return "put";
    case BatchEntry::Kind::kDelete: return "del";
    case BatchEntry::Kind::kDeleteRange: return "clear";
    case BatchEntry::Kind::kAdd: return "add";
    case BatchEntry::Kind::kAppend: return "append";
    case BatchEntry::Kind::kMerge: break;
  }
  return "merge";
}

struct CopiedChange {
  CopiedChange(const Change& change, const ChangeStream& stream)
      : sequence(change.sequence),
        ends_batch(change.ends_batch),
        kind(change.entry.kind),
        keyspace(change.entry.keyspace.value_or("")),
        key(change.entry.key),
        value(change.entry.value),
        upper(change.entry.upper),
        expires(change.entry.expires),
        write_time(stream.write_time()) {}

  std::uint64_t sequence;
  bool ends_batch;
  BatchEntry::Kind kind;
  std::string keyspace;
  std::string key;
  std::string value;
  std::optional<std::string> upper;
  std::optional<std::chrono::system_clock::time_point> expires;
  std::optional<std::chrono::system_clock::time_point> write_time;
};

struct ChangePage {
  std::vector<CopiedChange> changes;
  bool is_last = false;
};

// An error replaces the stream, and follows the changes that were read before it.
Result<ChangePage> ReadPage(Result<ChangeStream>& stream) {
  constexpr std::size_t kChangesMax = 1024;
  constexpr std::size_t kBytesMax = std::size_t{1} << 20;
  if (!stream) {
    return stream.error();
  }
  ChangePage page;
  for (std::size_t bytes = 0; page.changes.size() < kChangesMax && bytes < kBytesMax;) {
    const Result<std::optional<Change>> next = stream->Next();
    if (!next) {
      stream = next.error();
      break;
    }
    const std::optional<Change>& change = *next;
    if (!change) {
      page.is_last = true;
      break;
    }
    page.changes.emplace_back(*change, *stream);
    bytes += change->entry.key.size() + change->entry.value.size();
  }
  return page;
}

Napi::Value ObjectOf(Napi::Env env, const CopiedChange& change) {
  const Napi::Object object = Napi::Object::New(env);
  object.Set("sequence", NumberOf(env, change.sequence));
  object.Set("endsBatch", change.ends_batch);
  object.Set("type", TypeOf(change.kind));
  object.Set("keyspace", ValueOf(env, change.keyspace, false));
  object.Set("key", ValueOf(env, change.key, false));
  object.Set("value", ValueOf(env, change.value, false));
  object.Set("upper", ValueConverter(false)(env, change.upper));
  object.Set("expires", DateOf(env, change.expires));
  object.Set("writeTime", DateOf(env, change.write_time));
  return object;
}

}  // namespace

Napi::Function HeldChanges::Define(Napi::Env env) {
  return DefineClass(
      env, "Changes",
      {InstanceMethod<&HeldChanges::Next>("next"), InstanceMethod<&HeldChanges::Close>("close")});
}

Napi::Object HeldChanges::New(Napi::Env env, const std::shared_ptr<Database>& database,
                              std::uint64_t sequence, std::shared_ptr<WorkQueue> queue) {
  const Napi::Object object = Classes::Of(env).changes.New({});
  HeldChanges& held = *Unwrap(object);
  held.stream_ = std::make_shared<Stream>(Stream{database, sequence});
  held.queue_ = std::move(queue);
  return object;
}

Napi::Value HeldChanges::Next(const Napi::CallbackInfo& /*info*/) {
  return queue_->AddWithValue(
      Env(),
      [stream = CheckOpen(Env(), &stream_, "LEVEL_DATABASE_NOT_OPEN")] {
        if (!stream->opened) {
          stream->opened.emplace(
              std::exchange(stream->database, {})->ChangesSince(stream->sequence));
        }
        return ReadPage(*stream->opened);
      },
      [](Napi::Env env, const ChangePage& page) {
        const Napi::Object object = Napi::Object::New(env);
        object.Set("changes", ArrayOf(env, page.changes, ObjectOf));
        object.Set("isLast", page.is_last);
        return object;
      });
}

}  // namespace firn::node
