// SPDX-License-Identifier: Apache-2.0
//
// There are sixteen size classes per power of two. A chunk starts with a header, a stack of free
// slots and a map of free slots:
//
//   Chunk | u16 free[slots] | u8 is_free[slots] | slot 0 | slot 1 | …
//
// Chunks are aligned to their size, so a slot's address identifies its chunk. Free slots hold no
// metadata, so their pages can be released; the chunk tracks which pages are resident. An empty
// chunk becomes a spare that any class can reuse, or is unmapped if too much memory is free.
#include "sstable/block_memory.h"

#include <sys/mman.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <bit>
#include <bitset>
#include <cstdint>
#include <new>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/fork.h"
#include "base/mutex.h"
#include "base/page.h"
#include "base/sanitizers.h"
#include "sstable/page_runs.h"

namespace firn::block_memory {

namespace {

constexpr std::size_t kLine = 64;
constexpr std::size_t kChunkBytes = std::size_t{2} << 20;
constexpr std::size_t kPages = kChunkBytes / kPageBytes;
constexpr std::size_t kSlotBytesMax = std::size_t{272} << 10;  // Fits a chunk of a blob file.
constexpr std::size_t kSmallSlotBytesMax = 1024;
// Larger allocations get their own mapping, which the OS may back with huge pages.
constexpr std::size_t kRunBytesMax = kChunkBytes;
constexpr std::size_t kClasses = 146;
// A class this large uses huge pages, since one partly used chunk then wastes relatively little.
constexpr std::size_t kChunksBeforeHugePages = 8;
// Allocation trims the other classes each time it has taken this much from the OS.
constexpr std::size_t kTakenBytesMax = kChunkBytes / 2;

constexpr std::size_t RoundUp(std::size_t value, std::size_t unit) {
  return (value + unit - 1) / unit * unit;
}

// The spacing of size classes near `bytes`, a power of two.
std::size_t StepFor(std::size_t bytes) {
  return bytes <= kSmallSlotBytesMax ? kLine : std::bit_ceil(bytes) / 32;
}

std::size_t ClassOf(std::size_t slot_bytes) {
  if (slot_bytes <= kSmallSlotBytesMax) {
    return slot_bytes / kLine;
  }
  const std::size_t step = StepFor(slot_bytes);
  return 16 * static_cast<std::size_t>(std::countr_zero(step / kLine)) + slot_bytes / step;
}

struct Chunk {
  std::size_t slot_bytes;
  std::uint32_t slots;
  std::uint32_t free_count;
  std::uint32_t list_position;  // Index in SizeClass::with_room.
  bool huge_pages;
  // Pages that are not resident until touched. A system page spans one or more of these.
  std::bitset<kPages> given_back;

  std::uint16_t* free() { return reinterpret_cast<std::uint16_t*>(this + 1); }
  std::uint8_t* is_free() { return reinterpret_cast<std::uint8_t*>(free() + slots); }
  static std::size_t HeaderBytes(std::size_t slots) {
    return RoundUp(sizeof(Chunk) + 3 * slots, kLine);
  }
  char* Slot(std::size_t i) {
    return reinterpret_cast<char*>(this) + HeaderBytes(slots) + i * slot_bytes;
  }
  static Chunk* Of(void* memory) {
    auto address = reinterpret_cast<std::uintptr_t>(memory);
    return reinterpret_cast<Chunk*>(address & ~(kChunkBytes - 1));
  }
};

struct PageRange {
  std::size_t first;
  std::size_t end;
};

std::size_t OffsetOf(const Chunk* chunk, const char* place) {
  return static_cast<std::size_t>(place - reinterpret_cast<const char*>(chunk));
}

// The pages that touching [begin, end) faults in.
PageRange PagesTouchedBy(const Chunk* chunk, const char* begin, const char* end) {
  return {SystemPageDown(OffsetOf(chunk, begin)) / kPageBytes,
          SystemPageUp(OffsetOf(chunk, end)) / kPageBytes};
}

// The pages that can be released if [begin, end) is unused. If there are none, end <= first.
PageRange PagesWithin(const Chunk* chunk, const char* begin, const char* end) {
  return {SystemPageUp(OffsetOf(chunk, begin)) / kPageBytes,
          SystemPageDown(OffsetOf(chunk, end)) / kPageBytes};
}

std::size_t HeldBytes(const Chunk& chunk) {
  return kChunkBytes - chunk.given_back.count() * kPageBytes;
}

struct alignas(kLine) SizeClass {
  Mutex mutex;
  std::vector<Chunk*> with_room FIRN_GUARDED_BY(mutex);
  std::size_t chunks FIRN_GUARDED_BY(mutex) = 0;
  std::size_t freed_count FIRN_GUARDED_BY(mutex) = 0;  // Frees since the last trim.
  std::size_t next_to_trim FIRN_GUARDED_BY(mutex) = 0;
};

struct Arena {
  std::array<SizeClass, kClasses> classes;
  std::atomic<std::size_t> live_bytes{0};
  std::atomic<std::size_t> held_bytes{0};   // Mapped bytes minus released pages.
  std::atomic<std::size_t> kept_bytes{0};   // Retained even while unused.
  std::atomic<std::size_t> taken_bytes{0};  // Taken from the OS since TrimIfGrown last trimmed.
  Mutex spares_mutex;                       // May be taken while holding a class mutex.
  std::vector<Chunk*> spares FIRN_GUARDED_BY(spares_mutex);  // Empty and unassigned.
  PageRuns runs;  // For allocations too large for a slot.
};

// Blocks may be freed after main returns.
constinit OncePerProcess<Arena> the_arena;
Arena& TheArena() { return the_arena.Get(); }

void* Map(std::size_t bytes) {
  void* memory = mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  FIRN_CHECK(memory != MAP_FAILED, bytes);
  return memory;
}

void* AllocateLarge(Arena& arena, std::size_t bytes) {
  if (bytes > kRunBytesMax) {
    return Map(bytes);
  }
  char* const run = arena.runs.Allocate(bytes);
  return run != nullptr ? run : Map(bytes);
}

// A fallback mapping from AllocateLarge may also be freed to the runs and reused.
void FreeLarge(Arena& arena, void* memory, std::size_t bytes) {
  if (bytes > kRunBytesMax) {
    munmap(memory, bytes);
  } else {
    arena.runs.Free(static_cast<char*>(memory), bytes);
  }
}

void* MapChunk(bool huge_pages) {
  char* const chunk = MapAligned(kChunkBytes);
  if (huge_pages) {
    madvise(chunk, kChunkBytes, MADV_HUGEPAGE);  // Failure only costs performance.
  }
  return chunk;
}

// Lays out a chunk in `memory`. The pages in `given_back` are not resident yet.
Chunk* FormatChunk(void* memory, std::size_t slot_bytes, bool huge_pages,
                   const std::bitset<kPages>& given_back) {
  std::size_t slots = kChunkBytes / slot_bytes;
  while (Chunk::HeaderBytes(slots) + slots * slot_bytes > kChunkBytes) {
    --slots;
  }
  auto count = static_cast<std::uint32_t>(slots);
  auto* chunk = new (memory) Chunk{slot_bytes, count, count, 0, huge_pages, given_back};
  const auto* start = static_cast<const char*>(memory);
  for (std::size_t page = 0; page < PagesTouchedBy(chunk, start, chunk->Slot(0)).end; ++page) {
    chunk->given_back.reset(page);
  }
  for (std::uint32_t i = 0; i < count; ++i) {
    chunk->free()[i] = static_cast<std::uint16_t>(count - 1 - i);
    chunk->is_free()[i] = 1;
  }
  return chunk;
}

void NoteTaken(Arena& arena, std::size_t bytes) {
  arena.held_bytes.fetch_add(bytes, std::memory_order_relaxed);
  arena.taken_bytes.fetch_add(bytes, std::memory_order_relaxed);
}

bool HasSpare(Arena& arena) {
  MutexLock lock(arena.spares_mutex);
  return !arena.spares.empty();
}

Chunk* TakeSpare(Arena& arena) {
  MutexLock lock(arena.spares_mutex);
  if (arena.spares.empty()) {
    return nullptr;
  }
  Chunk* spare = arena.spares.back();
  arena.spares.pop_back();
  return spare;
}

Chunk* MakeChunk(Arena& arena, std::size_t slot_bytes, bool huge_pages) {
  std::size_t held_before = 0;
  Chunk* chunk = TakeSpare(arena);
  if (chunk != nullptr) {
    held_before = HeldBytes(*chunk);
    const std::bitset<kPages> given_back = chunk->given_back;
    chunk = FormatChunk(chunk, slot_bytes, chunk->huge_pages, given_back);
  } else {
    void* memory = MapChunk(huge_pages);
    std::bitset<kPages> given_back;
    if (!huge_pages) {
      given_back.set();  // Small pages fault in one by one; a huge page all at once.
    }
    chunk = FormatChunk(memory, slot_bytes, huge_pages, given_back);
  }
  NoteTaken(arena, HeldBytes(*chunk) - held_before);
  return chunk;
}

// Returns whether there was one to drop.
bool DropSpare(Arena& arena) {
  Chunk* spare = TakeSpare(arena);
  if (spare == nullptr) {
    return false;
  }
  arena.held_bytes.fetch_sub(HeldBytes(*spare), std::memory_order_relaxed);
  munmap(spare, kChunkBytes);
  return true;
}

void ListChunk(SizeClass& size_class, Chunk* chunk) FIRN_REQUIRES(size_class.mutex) {
  chunk->list_position = static_cast<std::uint32_t>(size_class.with_room.size());
  size_class.with_room.push_back(chunk);
}

void UnlistChunk(SizeClass& size_class, const Chunk* chunk) FIRN_REQUIRES(size_class.mutex) {
  Chunk* last = size_class.with_room.back();
  size_class.with_room[chunk->list_position] = last;
  last->list_position = chunk->list_position;
  size_class.with_room.pop_back();
}

// Makes the next allocation reuse the most recently freed slot, whose pages are resident.
void UseNext(SizeClass& size_class, Chunk* chunk) FIRN_REQUIRES(size_class.mutex) {
  Chunk* last = size_class.with_room.back();
  std::swap(size_class.with_room[chunk->list_position], size_class.with_room.back());
  std::swap(chunk->list_position, last->list_position);
}

// Releases the whole pages in a run of free slots. Returns how many were resident.
std::size_t GiveBackRun(Chunk* chunk, std::size_t first_slot, std::size_t end_slot) {
  const auto [first, end] = PagesWithin(chunk, chunk->Slot(first_slot), chunk->Slot(end_slot));
  std::size_t pages = 0;
  for (std::size_t page = first; page < end; ++page) {
    pages += chunk->given_back[page] ? 0 : 1;
    chunk->given_back.set(page);
  }
  if (pages != 0) {
    madvise(reinterpret_cast<char*>(chunk) + first * kPageBytes, (end - first) * kPageBytes,
            MADV_DONTNEED);
  }
  return pages;
}

void GiveBackPages(Arena& arena, Chunk* chunk) {
  if (chunk->huge_pages) {
    // Otherwise the kernel might rebuild the huge page, including the released memory.
    madvise(chunk, kChunkBytes, MADV_NOHUGEPAGE);
    chunk->huge_pages = false;
  }
  std::size_t pages = 0;
  for (std::size_t slot = 0; slot < chunk->slots; ++slot) {
    const std::size_t first = slot;
    while (slot < chunk->slots && chunk->is_free()[slot] != 0) {
      ++slot;
    }
    pages += slot > first ? GiveBackRun(chunk, first, slot) : 0;
  }
  arena.held_bytes.fetch_sub(pages * kPageBytes, std::memory_order_relaxed);
}

// Trims chunks round-robin, skipping the one that serves the next allocations. A class in steady
// state thus does not release and refault the same pages.
void TrimNext(Arena& arena, SizeClass& size_class) FIRN_REQUIRES(size_class.mutex) {
  if (!size_class.with_room.empty()) {
    const std::size_t others = std::max<std::size_t>(1, size_class.with_room.size() - 1);
    GiveBackPages(arena, size_class.with_room[size_class.next_to_trim++ % others]);
  }
}

// Accounts for the pages that using slot `i` will fault back in.
void TakePagesBack(Arena& arena, Chunk* chunk, std::uint32_t i) {
  if (chunk->given_back.none()) {
    return;
  }
  const auto [first, end] = PagesTouchedBy(chunk, chunk->Slot(i), chunk->Slot(i + 1));
  std::size_t pages = 0;
  for (std::size_t page = first; page < end; ++page) {
    pages += chunk->given_back[page] ? 1 : 0;
    chunk->given_back.reset(page);
  }
  NoteTaken(arena, pages * kPageBytes);
}

// `more` is additional memory to count as held.
bool HoldsTooMuch(const Arena& arena, std::size_t more = 0) {
  const std::size_t due = std::max(arena.live_bytes.load(std::memory_order_relaxed),
                                   arena.kept_bytes.load(std::memory_order_relaxed));
  const std::size_t held = arena.held_bytes.load(std::memory_order_relaxed) + more;
  return held > due + due / 6 + kChunkBytes / 2;
}

// Releases excess memory from every class except `growing`, which is about to use it.
void TrimAllBut(Arena& arena, const SizeClass* growing) {
  while (HoldsTooMuch(arena) && DropSpare(arena)) {
  }
  for (SizeClass& size_class : arena.classes) {
    if (&size_class == growing) {
      continue;
    }
    MutexLock lock(size_class.mutex);
    for (Chunk* chunk : size_class.with_room) {
      if (!HoldsTooMuch(arena)) {
        return;
      }
      GiveBackPages(arena, chunk);
    }
  }
}

// One class may grow, with no frees to trigger a trim, while others hold unused memory.
void TrimIfGrown(Arena& arena, const SizeClass* growing) {
  if (arena.taken_bytes.load(std::memory_order_relaxed) < kTakenBytesMax) [[likely]] {
    return;
  }
  arena.taken_bytes.store(0, std::memory_order_relaxed);
  TrimAllBut(arena, growing);
}

void* AllocateSlot(Arena& arena, SizeClass& size_class, std::size_t slot_bytes) {
  MutexLock lock(size_class.mutex);
  if (size_class.with_room.empty()) {
    ++size_class.chunks;
    ListChunk(size_class, MakeChunk(arena, slot_bytes, size_class.chunks > kChunksBeforeHugePages));
  }
  Chunk* chunk = size_class.with_room.back();
  const std::uint16_t slot = chunk->free()[--chunk->free_count];
  chunk->is_free()[slot] = 0;
  TakePagesBack(arena, chunk, slot);
  if (chunk->free_count == 0) {
    UnlistChunk(size_class, chunk);
  }
  return chunk->Slot(slot);
}

void FreeSlot(void* memory) {
  Arena& arena = TheArena();
  Chunk* chunk = Chunk::Of(memory);
  SizeClass& size_class = arena.classes[ClassOf(chunk->slot_bytes)];
  MutexLock lock(size_class.mutex);
  const auto offset = static_cast<std::size_t>(static_cast<char*>(memory) - chunk->Slot(0));
  const auto slot = static_cast<std::uint32_t>(offset / chunk->slot_bytes);
  FIRN_CHECK(offset % chunk->slot_bytes == 0 && chunk->is_free()[slot] == 0, offset);
  chunk->free()[chunk->free_count++] = static_cast<std::uint16_t>(slot);
  chunk->is_free()[slot] = 1;
  if (chunk->free_count == 1) {
    ListChunk(size_class, chunk);
  } else {
    UseNext(size_class, chunk);
  }
  // Consider trimming each time a sixteenth of a chunk has been freed.
  const bool is_time_to_look = ++size_class.freed_count >= chunk->slots / 16;
  if (chunk->free_count == chunk->slots) {
    UnlistChunk(size_class, chunk);
    --size_class.chunks;
    MutexLock spares_lock(arena.spares_mutex);
    arena.spares.push_back(chunk);  // Another thread may now reuse or unmap it.
  }
  if (is_time_to_look && HoldsTooMuch(arena) && !DropSpare(arena)) {
    size_class.freed_count = 0;
    TrimNext(arena, size_class);
  }
}

}  // namespace

std::size_t Footprint(std::size_t bytes) {
  const std::size_t least = std::max(bytes, kLine);
  return least <= kSlotBytesMax ? RoundUp(least, StepFor(least)) : SystemPageUp(least);
}

void* Allocate(std::size_t bytes) {
  const std::size_t footprint = Footprint(bytes);
  Arena& arena = TheArena();
  arena.live_bytes.fetch_add(footprint, std::memory_order_relaxed);
  if (kIsSanitized) {
    arena.held_bytes.fetch_add(footprint, std::memory_order_relaxed);
    return ::operator new(bytes, std::align_val_t{kLine});
  }
  if (footprint > kSlotBytesMax) {
    arena.held_bytes.fetch_add(footprint, std::memory_order_relaxed);
    return AllocateLarge(arena, footprint);
  }
  SizeClass& size_class = arena.classes[ClassOf(footprint)];
  void* slot = AllocateSlot(arena, size_class, footprint);
  TrimIfGrown(arena, &size_class);
  return slot;
}

void Free(void* memory, std::size_t bytes) {
  const std::size_t footprint = Footprint(bytes);
  Arena& arena = TheArena();
  arena.live_bytes.fetch_sub(footprint, std::memory_order_relaxed);
  if (kIsSanitized) {
    arena.held_bytes.fetch_sub(footprint, std::memory_order_relaxed);
    ::operator delete(memory, std::align_val_t{kLine});
  } else if (footprint > kSlotBytesMax) {
    arena.held_bytes.fetch_sub(footprint, std::memory_order_relaxed);
    FreeLarge(arena, memory, footprint);
  } else {
    FreeSlot(memory);
  }
}

void Keep(std::size_t bytes) { TheArena().kept_bytes.fetch_add(bytes, std::memory_order_relaxed); }

void ReduceRetained(std::size_t bytes) {
  TheArena().kept_bytes.fetch_sub(bytes, std::memory_order_relaxed);
}

void Prepare() {
  Arena& arena = TheArena();
  if (kIsSanitized || HoldsTooMuch(arena, kChunkBytes) || HasSpare(arena)) {
    return;
  }
  auto* memory = static_cast<char*>(MapChunk(true));
  for (std::size_t page = 0; page < kPages; ++page) {
    memory[page * kPageBytes] = 0;  // With huge pages, the first store would suffice.
  }
  Chunk* chunk = FormatChunk(memory, kSlotBytesMax, true, {});
  NoteTaken(arena, kChunkBytes);
  MutexLock lock(arena.spares_mutex);
  arena.spares.push_back(chunk);
}

void Trim() { TrimAllBut(TheArena(), nullptr); }

Usage CurrentUsage() {
  const Arena& arena = TheArena();
  const std::size_t live = arena.live_bytes.load(std::memory_order_relaxed);
  const std::size_t held = arena.held_bytes.load(std::memory_order_relaxed);
  return {.live_bytes = live, .free_bytes = held > live ? held - live : 0};
}

}  // namespace firn::block_memory
