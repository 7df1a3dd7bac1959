# SPDX-License-Identifier: Apache-2.0
firn_test(readers_test SHARDS 2
  SOURCES crash_test.cc fault_test.cc model_test.cc process_test.cc reader_test.cc
  LINKS firn_db
  SAMPLED */ReaderDuring.* */ReaderFaultDuring.* ReaderModel.* ReaderProcess.FollowsAWriterThatIsKilled*
  CONCURRENT ReaderOnThreads.*
  TIMED *Soak.*)
