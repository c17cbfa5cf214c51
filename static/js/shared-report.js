// A report behind a shared link: tabs, folds, and times in the reader's zone.
import './tabs.js'
import './folds.js'
import { showClockOnTimeline } from './clock-hover.js'
import { tellTimes } from './times.js'

tellTimes()
showClockOnTimeline()
