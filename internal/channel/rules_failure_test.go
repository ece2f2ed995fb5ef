package channel

import "testing"

func TestOnlyAChangedStreamIsReadAfterAFailure(t *testing.T) {
	t.Parallel()
	refused := given(keyOwner, leading(), subscriber, queued(streamPush(20)), refuses(errInjected))
	checkRules(t, []rule{
		{"not after another error", refused, do(runAppender), then(answers(errInjected), lacksBits(needsSync), toNobody)},
	})
}

func TestOnlyAFirstPageIsExaminedForGaps(t *testing.T) {
	t.Parallel()
	lacksOldest := given(local, leading(), stores(4, 16, 20), deleted(16))
	checkRules(t, []rule{
		{"a first page", lacksOldest, resumeAfter(4, true), then(returns(resumed{ids: []int64{20}, upTo: 20, last: true, gap: true}))},
		{"a later page", lacksOldest, resumeAfter(4, false), then(wholeBacklog(20, 20))},
	})
}
