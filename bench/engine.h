// SPDX-License-Identifier: Apache-2.0
//
// The adapter interface and iterator wrappers that let the same code benchmark every engine.
// Engines are thread-safe; cursors are not. Errors terminate the program. Adapters consume every
// byte they read, so that each engine can use its fastest interface, zero-copy if available.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <limits>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace firn::bench {

// --- Engine.

// The same for all engines.
struct EngineOptions {
  std::string directory;
  std::size_t memtable_bytes = std::size_t{64} << 20;
  std::size_t cache_bytes = std::size_t{6} << 30;  // Excluding memtables.
  unsigned bloom_bits_per_key = 10;
  bool compress = false;  // LZ4 where the engine has it, else Snappy; LMDB has none.
};

// Sums the bytes, to simulate a consumer that reads them all.
inline std::uint64_t Digest(std::string_view bytes) {
  std::uint64_t sum = 0;
  std::size_t i = 0;
  for (; i + 8 <= bytes.size(); i += 8) {
    std::uint64_t word;
    std::memcpy(&word, bytes.data() + i, 8);
    sum += word;
  }
  for (; i < bytes.size(); ++i) {
    sum += static_cast<unsigned char>(bytes[i]);
  }
  return sum;
}

inline constexpr std::uint64_t kToTheEnd = std::numeric_limits<std::uint64_t>::max();

class Cursor {
 public:
  virtual ~Cursor() = default;
  virtual void SeekToFirst() = 0;
  virtual void SeekToLast() = 0;
  virtual void Seek(std::string_view key) = 0;
  // Empty if the cursor is not valid.
  virtual std::string_view Key() = 0;
  // Reads up to `entries` entries, stopping on the last one read. Returns the number read.
  virtual std::uint64_t ReadForward(std::uint64_t entries, std::uint64_t& digest) = 0;
  virtual std::uint64_t ReadBack(std::uint64_t entries, std::uint64_t& digest) = 0;
};

// Adapts an iterator with SeekToFirst, SeekToLast, Seek, Next, Prev, Valid, Key and Value. Reading
// many entries costs one virtual call.
template <typename Iterator>
class CursorOver final : public Cursor {
 public:
  explicit CursorOver(Iterator iterator) : iterator_(std::move(iterator)) {}
  void SeekToFirst() override { iterator_.SeekToFirst(); }
  void SeekToLast() override { iterator_.SeekToLast(); }
  void Seek(std::string_view key) override { iterator_.Seek(key); }
  std::string_view Key() override {
    return iterator_.Valid() ? iterator_.Key() : std::string_view();
  }
  std::uint64_t ReadForward(std::uint64_t entries, std::uint64_t& digest) override {
    return Read(entries, digest, [this] { iterator_.Next(); });
  }
  std::uint64_t ReadBack(std::uint64_t entries, std::uint64_t& digest) override {
    return Read(entries, digest, [this] { iterator_.Prev(); });
  }

 private:
  template <typename Move>
  std::uint64_t Read(std::uint64_t entries, std::uint64_t& digest, Move move) {
    std::uint64_t count = 0;
    std::uint64_t sum = 0;
    while (count < entries && iterator_.Valid()) {
      sum += Digest(iterator_.Key()) + Digest(iterator_.Value());
      if (++count < entries) {
        move();
      }
    }
    digest += sum;
    return count;
  }

  Iterator iterator_;
};

class Engine {
 public:
  virtual ~Engine() = default;
  // The write survives kill -9, and with `sync` also power loss.
  virtual void Put(std::string_view key, std::string_view value, bool sync) = 0;
  virtual void Delete(std::string_view key) = 0;
  // Returns true if the key exists.
  virtual bool Get(std::string_view key, std::uint64_t& digest) = 0;
  // Returns the number of keys found. Engines with a native batch read override this.
  virtual std::size_t MultiGet(std::span<const std::string_view> keys, std::uint64_t& digest) {
    std::size_t found = 0;
    for (const std::string_view key : keys) {
      found += Get(key, digest) ? 1 : 0;
    }
    return found;
  }
  virtual std::unique_ptr<Cursor> NewCursor() = 0;
  // Returns true if the engine reports running or pending background work.
  virtual bool IsBusy() { return false; }
  // Returns false if the engine has no compaction.
  virtual bool CompactAll() = 0;
};

struct EngineKind {
  std::string name;
  std::string version;
  std::unique_ptr<Engine> (*open)(const EngineOptions& options);
  // Lists the non-default settings, for the report.
  std::vector<std::string> (*settings)(const EngineOptions& options);
  // Only LSM engines serve as the baseline; LMDB is shown for reference.
  bool sets_the_bar = true;
};

EngineKind FirnKind();
EngineKind RocksDbKind();
EngineKind LevelDbKind();
EngineKind LmdbKind();

// Returns the engines in this build, Firn first.
const std::vector<EngineKind>& EngineKinds();
// Describes the engines missing from this build: "lmdb (install liblmdb-dev)".
std::vector<std::string> MissingEngines();

// Prints the message and exits with 1.
[[noreturn]] void Die(const std::string& message);

// --- Native iterator.

// Adapts a RocksDB or LevelDB iterator for CursorOver. `Check` must exit on an error status.
template <typename Native, typename Slice, auto Check>
class NativeIterator {
 public:
  explicit NativeIterator(Native* iterator) : iterator_(iterator) {}
  void SeekToFirst() { iterator_->SeekToFirst(); }
  void SeekToLast() { iterator_->SeekToLast(); }
  void Seek(std::string_view key) { iterator_->Seek(Slice(key.data(), key.size())); }
  void Next() { iterator_->Next(); }
  void Prev() { iterator_->Prev(); }
  bool Valid() {
    const bool valid = iterator_->Valid();
    if (!valid) [[unlikely]] {
      Check(iterator_->status());
    }
    return valid;
  }
  std::string_view Key() { return View(iterator_->key()); }
  std::string_view Value() { return View(iterator_->value()); }

 private:
  static std::string_view View(const Slice& slice) { return {slice.data(), slice.size()}; }

  std::unique_ptr<Native> iterator_;
};

}  // namespace firn::bench
