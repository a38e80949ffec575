package api

// Error codes. Clients branch on these numbers.
const (
	CodeAccountResources         Code = 10002
	CodeBadRequest               Code = 10003
	CodeUnavailable              Code = 10008
	CodeConsumerNotFound         Code = 10014
	CodeInsufficientResources    Code = 10023
	CodeNoMessage                Code = 10037
	CodeSequenceNotFound         Code = 10043
	CodeMessageTooLarge          Code = 10054
	CodeMsgDeleteFailed          Code = 10057
	CodeStreamNameInUse          Code = 10058
	CodeStreamNotFound           Code = 10059
	CodeWrongStream              Code = 10060
	CodeSequenceMismatch         Code = 10063
	CodeWrongLastMsgID           Code = 10070
	CodeWrongLastSequence        Code = 10071
	CodeStoreFailed              Code = 10077
	CodeHeaderTooLarge           Code = 10097
	CodeStreamSealed             Code = 10109
	CodePurgeFailed              Code = 10110
	CodeRollupFailed             Code = 10111
	CodeWrongLastSequenceUnknown Code = 10164
	CodeTTLInvalid               Code = 10165
	CodeTTLDisabled              Code = 10166
	CodeTooManyRequests          Code = 10167
	CodeCounterDisabled          Code = 10168
	CodeCounterMissing           Code = 10169
	CodeCounterPayload           Code = 10170
	CodeCounterInvalid           Code = 10171
	CodeCounterBroken            Code = 10172
	CodeAtomicDisabled           Code = 10174
	CodeAtomicSequenceMissing    Code = 10175
	CodeAtomicIncomplete         Code = 10176
	CodeAtomicUnsupportedHeader  Code = 10177
	CodeAtomicIDInvalid          Code = 10179
	CodeAPILevel                 Code = 10185
	CodeSchedulesDisabled        Code = 10188
	CodeSchedulePattern          Code = 10189
	CodeScheduleTarget           Code = 10190
	CodeScheduleTTL              Code = 10191
	CodeScheduleRollup           Code = 10192
	CodeExpectedSequenceMissing  Code = 10193
	CodeAtomicTooLarge           Code = 10199
	CodeAtomicCommitInvalid      Code = 10200
	CodeAtomicDuplicate          Code = 10201
	CodeScheduleSource           Code = 10203
	CodeAtomicTooMany            Code = 10210
	CodeSchedulerInvalid         Code = 10212
	CodeScheduleTimeZone         Code = 10223
	CodeSourceHeader             Code = 10227
)
