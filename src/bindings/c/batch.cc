// SPDX-License-Identifier: Apache-2.0
//
// Batches and changes of firn/c.h.
#include "bindings/c/handles.h"

namespace firn::c {

firn_entry EntryOf(const BatchEntry& entry, std::uint64_t sequence) {
  const std::string_view value =
      entry.kind == BatchEntry::Kind::kDeleteRange ? entry.upper.value_or("") : entry.value;
  const bool has_end = entry.kind != BatchEntry::Kind::kDeleteRange || entry.upper;
  const auto expires =
      entry.expires
          ? std::chrono::duration_cast<std::chrono::milliseconds>(entry.expires->time_since_epoch())
          : std::chrono::milliseconds(0);
  return {.kind = static_cast<int>(entry.kind),
          .key = entry.key.data(),
          .key_size = entry.key.size(),
          .value = has_end ? (value.data() == nullptr ? "" : value.data()) : nullptr,
          .value_size = value.size(),
          .keyspace = entry.keyspace ? entry.keyspace->data() : nullptr,
          .keyspace_size = entry.keyspace ? entry.keyspace->size() : 0,
          .expires = static_cast<std::uint64_t>(expires.count()),
          .sequence = sequence};
}

}  // namespace firn::c

using namespace firn;
using namespace firn::c;

firn_batch* firn_batch_new(void) { return new firn_batch; }
void firn_batch_free(firn_batch* batch) { delete batch; }
void firn_batch_clear(firn_batch* batch) { batch->batch.Clear(); }
size_t firn_batch_count(const firn_batch* batch) { return batch->batch.count(); }
void firn_batch_for(firn_batch* batch, const firn_database* keyspace) {
  batch->batch.For(keyspace->database);
}
void firn_batch_put(firn_batch* batch, const char* key, size_t key_size, const char* value,
                    size_t value_size) {
  batch->batch.Put(View(key, key_size), View(value, value_size));
}
void firn_batch_put_until(firn_batch* batch, const char* key, size_t key_size, const char* value,
                          size_t value_size, uint64_t expires) {
  batch->batch.Put(View(key, key_size), View(value, value_size),
                   std::chrono::system_clock::time_point(std::chrono::milliseconds(expires)));
}
void firn_batch_delete(firn_batch* batch, const char* key, size_t key_size) {
  batch->batch.Delete(View(key, key_size));
}
void firn_batch_delete_range(firn_batch* batch, const char* lower, size_t lower_size,
                             const char* upper, size_t upper_size) {
  batch->batch.DeleteRange(View(lower, lower_size), End(upper, upper_size));
}
void firn_batch_merge(firn_batch* batch, const char* key, size_t key_size, const char* operand,
                      size_t operand_size) {
  batch->batch.Merge(View(key, key_size), View(operand, operand_size));
}
void firn_batch_add(firn_batch* batch, const char* key, size_t key_size, int64_t number) {
  batch->batch.Add(View(key, key_size), number);
}
void firn_batch_append(firn_batch* batch, const char* key, size_t key_size, const char* bytes,
                       size_t size) {
  batch->batch.Append(View(key, key_size), View(bytes, size));
}
void firn_batch_append_batch(firn_batch* batch, const firn_batch* other) {
  batch->batch.Append(other->batch);
}
void firn_batch_for_each(const firn_batch* batch,
                         void (*visit)(void* context, const firn_entry* entry), void* context) {
  batch->batch.ForEach([=](const BatchEntry& entry) {
    const firn_entry shown = EntryOf(entry, 0);
    visit(context, &shown);
  });
}

firn_error* firn_changes_since(const firn_database* database, uint64_t sequence,
                               firn_change_stream** stream) {
  return Give(database->database.ChangesSince(sequence), stream,
              [](ChangeStream changes) { return new firn_change_stream{std::move(changes)}; });
}
firn_error* firn_change_stream_next(firn_change_stream* stream, firn_entry* entry, int* has_entry) {
  const Result<std::optional<Change>> change = stream->stream.Next();
  *has_entry = change && *change ? 1 : 0;
  *entry = *has_entry != 0 ? EntryOf((*change)->entry, (*change)->sequence) : firn_entry{};
  return ErrorOf(change);
}
void firn_change_stream_free(firn_change_stream* stream) { delete stream; }

firn_error* firn_begin_bulk_load(firn_database* database, firn_bulk_load** load) {
  return Give(database->database.BeginBulkLoad(), load,
              [](BulkLoad begun) { return new firn_bulk_load{std::move(begun)}; });
}
firn_error* firn_bulk_load_put(firn_bulk_load* load, const char* key, size_t key_size,
                               const char* value, size_t value_size) {
  return ErrorOf(load->load.Put(View(key, key_size), View(value, value_size)));
}
firn_error* firn_bulk_load_finish(firn_bulk_load* load) { return ErrorOf(load->load.Finish()); }
void firn_bulk_load_free(firn_bulk_load* load) { delete load; }
