// SPDX-License-Identifier: Apache-2.0
//
// Counts the open `with` blocks of a batch, a transaction or a snapshot, and those of its views.
// Each of these objects has its own BlockNesting. Requires the GIL.
#pragma once

#include <memory>

namespace firn::python {

class BlockNesting {
 public:
  BlockNesting ForView() const {
    BlockNesting view = *this;
    view.own_blocks_ = 0;
    view.is_view_ = true;
    return view;
  }

  void Enter() {
    ++own_blocks_;
    ++*all_blocks_;
  }
  // Returns whether the block was an inner one.
  bool Exit() {
    const bool was_inner = is_inner();
    if (own_blocks_ > 0) {  // ExitStack.push enters nothing.
      --own_blocks_;
      --*all_blocks_;
    }
    return was_inner;
  }
  // Whether this is a view whose block is within that of another object, which ends the whole.
  bool is_inner() const { return is_view_ && own_blocks_ > 0 && *all_blocks_ > own_blocks_; }

 private:
  std::shared_ptr<int> all_blocks_ = std::make_shared<int>(0);
  int own_blocks_ = 0;
  bool is_view_ = false;
};

}  // namespace firn::python
