# SPDX-License-Identifier: Apache-2.0
# The calls that do not block, for C++, asyncio and Node.js.
firn_part(db_async
  SOURCES async_database.cc attempts.cc change_cursor.cc cursor.cc hold_requests.cc local_write.cc
    loop.cc source.cc transaction_source.cc turns.cc wakeups.cc workers.cc
  USES db db_remote db_write db_read env base)
if(FIRN_TESTS)
  firn_test(async_test SOURCES async_test.cc change_cursor_test.cc LINKS firn_db_async
    CONCURRENT AsyncDirectory.* AsyncJoinedWrites.*)
endif()
