// A report behind a shared link: tabs, and times in the reader's zone.
import './tabs.js'
import { tellTimes } from './times.js'

tellTimes()
