// The order matters: style.css overrides variables of the default theme.
import DefaultTheme from 'vitepress/theme'
import './style.css'

export default DefaultTheme
