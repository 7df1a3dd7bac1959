// SPDX-License-Identifier: Apache-2.0
//
// Tracks the open `with` blocks of a batch, a transaction, a bulk load or a snapshot. Its views
// share one BlockNesting. Only the outer block commits, and a commit never has a part of a block.
//
// A caller is anything that can pause inside a block while other code runs: a thread, a greenlet, a
// task or a generator. Callers can share the object, so blocks need not end in the reverse order of
// their starts. Each block therefore notes its caller. Requires the GIL.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <optional>
#include <vector>

#include "failure.h"
#include "gil.h"

namespace firn::python {

class BlockNesting {
 public:
  enum class Position : std::uint8_t {
    kOuter,
    kInner,
    kOverlapping,  // An outer block that ends before an inner one, or that inner block.
  };

  // `object` is the one whose block begins.
  void Enter(const void* object) {
    CallPython(PyContext_CopyCurrent);  // A thread has no context until it needs one.
    is_interleaved_ = is_interleaved_ && has_inner_block();
    NoteWrite();
    blocks_.push_back({.object = object, .caller = CurrentCaller(), .is_outer = blocks_.empty()});
  }
  // Ends the caller's innermost block.
  Position Exit() {
    if (blocks_.empty()) {  // ExitStack.push enters nothing.
      return Position::kOuter;
    }
    const auto own =
        std::ranges::find(blocks_.rbegin(), blocks_.rend(), CurrentCaller(), &Block::caller);
    const auto ended = std::prev(own == blocks_.rend() ? blocks_.end() : own.base());
    const bool is_outer = ended->is_outer;
    const bool overlaps = is_outer ? blocks_.size() > 1 : !blocks_.front().is_outer;
    blocks_.erase(ended);
    if (overlaps) {
      return Position::kOverlapping;
    }
    return is_outer ? Position::kOuter : Position::kInner;
  }
  // Like Exit, for an object that cannot undo a single block. Returns whether to commit.
  template <typename Whole>
  bool ExitOrDiscard(Whole& whole, bool has_raised) {
    const Position position = Exit();
    if ((has_raised || position == Position::kOverlapping) && !whole.has_ended()) {
      whole.Discard();
      has_lost_writes_ = position != Position::kOuter;
    }
    if (!has_raised && position != Position::kInner && has_lost_writes_) {
      ThrowLostWrites();
    }
    return position == Position::kOuter && !whole.has_ended();
  }

  void NoteWrite() {
    if (has_inner_block() && blocks_.back().caller != CurrentCaller()) {
      is_interleaved_ = true;
    }
  }
  // Whether several callers have been active during an inner block, whose writes are then unknown.
  bool is_interleaved() const { return is_interleaved_; }
  bool has_block() const { return !blocks_.empty(); }
  bool has_inner_block() const { return has_block() && !blocks_.back().is_outer; }
  // Returns how many blocks are open around the innermost inner block of `object`, if it has one.
  std::optional<std::size_t> InnerDepthOf(const void* object) const {
    for (std::size_t depth = blocks_.size(); depth-- > 0;) {
      if (blocks_[depth].object == object && !blocks_[depth].is_outer) {
        return depth;
      }
    }
    return std::nullopt;
  }

  // Whether writes were discarded that the program still takes for a part of the commit.
  bool has_lost_writes() const { return has_lost_writes_; }
  void set_has_lost_writes(bool has_lost_writes) { has_lost_writes_ = has_lost_writes; }
  // Throws a Python exception, which `transact` treats like one of its function.
  [[noreturn]] static void ThrowLostWrites() {
    Failure({ErrorCode::kClosed,
             "nothing was written, because an inner block has raised an exception or has outlasted "
             "the outer block, or a generator was closed inside a block: catch the exception "
             "inside the inner block, or outside the outer one, and let all tasks and generators "
             "finish before the outer block ends"})
        .Restore();
    throw py::error_already_set();
  }

 private:
  struct Caller {
    const void* frame;    // Of the generator, or of the task's first coroutine.
    const void* context;  // Each thread, task and greenlet has its own. A generator can change it.
    bool operator==(const Caller&) const = default;
  };
  struct Block {
    const void* object;
    Caller caller;
    bool is_outer;
  };

  // A function belongs to the caller that calls it, and a coroutine to the one that awaits it.
  static Caller CurrentCaller() {
    Caller caller{.frame = nullptr, .context = PyThreadState_Get()->context};
    for (PyFrameObject* frame = PyEval_GetFrame(); frame != nullptr;) {
      PyCodeObject* const code = PyFrame_GetCode(frame);
      const int flags = code->co_flags;
      Py_DECREF(code);
      if (caller.frame != nullptr && (flags & (CO_COROUTINE | CO_ASYNC_GENERATOR)) == 0) {
        break;
      }
      if ((flags & (CO_GENERATOR | CO_ASYNC_GENERATOR)) != 0) {
        return {.frame = frame, .context = nullptr};
      }
      if ((flags & CO_COROUTINE) != 0) {
        caller.frame = frame;
      }
      frame = PyFrame_GetBack(frame);
      Py_XDECREF(frame);  // The stack keeps it alive.
    }
    return caller;
  }

  std::vector<Block> blocks_;
  bool is_interleaved_ = false;
  bool has_lost_writes_ = false;
};

}  // namespace firn::python
