package send

import (
	"time"

	"gopush/internal/feature/jobs"
	"gopush/internal/message"
)

// Jobs and progress items store a priority as flags.

func (j *job) setPriority(p message.Priority) {
	j.IsBulk, j.IsSmall, j.IsHigh = p.IsBulk(), p == message.SmallBulk, p == message.High
}

func (j *job) priority() message.Priority { return priorityOf(j.IsBulk, j.IsSmall, j.IsHigh) }

func (w *waiting) priority() message.Priority { return priorityOf(w.IsBulk, w.IsSmall, w.IsHigh) }

func priorityOf(isBulk, isSmall, isHigh bool) message.Priority {
	switch {
	case isBulk && isSmall:
		return message.SmallBulk
	case isBulk:
		return message.Low
	case isHigh:
		return message.High
	}
	return message.Normal
}

// timeInLane returns the time for the name of j, which puts j into the lane of its priority.
func (j *job) timeInLane(due time.Time) time.Time {
	switch j.priority() {
	case message.Low:
		return jobs.BulkTime(due)
	case message.SmallBulk:
		return jobs.SmallBulkTime(due)
	case message.High:
		return jobs.HighTime(due)
	}
	return due
}
