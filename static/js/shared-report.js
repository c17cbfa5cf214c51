// A report behind a shared link: tabs, folds, and times in the reader's zone.
import './tabs.js'
import './folds.js'
import { tellTimes } from './times.js'

tellTimes()
